// The view of a whole cluster: a column is a broker, a row is a partition, and a client's arrow goes to the broker
// that it uses.
//
// `ClusterWatch` draws a real cluster with a film that `isWatched`. Such a film has no clients. Its logs end at the high
// watermark, or at null if that is unknown, and each row has its leader's `epoch` and its `alarm`.

import { button, Picture } from "../../kit/drawing.js";
import { moduleOf, View } from "../../kit/view.js";
import { drawBroker, drawCopying, drawReplicas } from "./cluster.brokers.js";
import { drawProducers, drawReaders, drawRecords } from "./cluster.clients.js";
import { filmOfScenes, rowAt } from "./cluster.film.js";
import { drawControllers, drawGroup, drawLegend, drawPartitions, drawRacks, drawRowNames } from "./cluster.headings.js";
import { Layout } from "./cluster.layout.js";
import { labelsOf } from "./cluster.names.js";

const FOOT = 24; // the room for the members without a partition

export const filmOf = ({ film, focus_us }) => filmOfScenes(film, focus_us);

// The rows of a frame, each with its `index` in the picture. One that is created or deleted has no replicas meanwhile.
function rowsAt({ step, next, part }, { names }) {
  return names.flatMap((name, index) => {
    const [before, after] = [step, part ? next : step].map(each => each.snapshot.rows.find(row => row.name === name));
    if (!before && !after) return [];
    const absent = { ...(before ?? after), replicas: {}, leader: "", producers: [], targets: [], reader: null };
    const label = (room, isBold) => labelsOf(names, room, 11, isBold)[index];
    return [{ ...rowAt(before ?? absent, after ?? absent, part), index, label, number: name.split("-").at(-1) }];
  });
}

function drawBrokers(p, { layout, snapshot }, { step, next, part, time }) {
  const { wait } = part ? next : step;
  for (const name in layout.columns) {
    const broker = snapshot.brokers[name];
    const since = wait?.since[name];
    const waited = since !== undefined && { us: time - since, ofUs: wait.to - since };
    drawBroker(p, layout, name, { broker, was: step.snapshot.brokers[name] ?? broker, waited });
  }
}

export function pictureOf({ is_built_in }, width, moment, film) {
  const p = new Picture(width);
  const layout = new Layout(film, width, moment, is_built_in);
  const { snapshot } = moment.part ? moment.next : moment.step;
  const frame = { layout, snapshot, rows: rowsAt(moment, film), film };
  p.group(() => drawRacks(p, frame));
  p.group(() => drawBrokers(p, frame, moment));
  p.group(() => drawPartitions(p, frame));
  for (const row of frame.rows) {
    p.group(() => drawCopying(p, layout, row, snapshot));
    p.group(() => drawReplicas(p, layout, row, film.reach, snapshot));
  }
  if (film.isWatched) {
    drawRowNames(p, frame);
    p.height = layout.bottom + 6;
    return p;
  }
  p.group(() => drawProducers(p, frame));
  p.group(() => drawReaders(p, frame));
  drawControllers(p, frame);
  const legendEnd = drawLegend(p, frame);
  const idleTop = layout.isNarrow && film.readers.length ? legendEnd + 2 : layout.bottom - 2;
  drawGroup(p, frame, moment.step.snapshot, idleTop);
  for (const row of frame.rows) drawRecords(p, frame, row);
  p.height = Math.max(legendEnd, idleTop + FOOT);
  return p;
}

const VIEW = { filmOf, pictureOf };

class Cluster extends View {
  constructor(model, el) {
    super(model, el, ["film", "buttons"], VIEW);
    this.root.classList.toggle("mk-live", Boolean(model.get("film").is_live));
  }

  buildControls() {
    return Object.keys(this.model.get("buttons")).map(act => {
      // The second half of a double click would do what the button says next.
      const onClick = ({ detail }) => (detail < 2 || act === "send") && this.ask(act);
      const node = button("", onClick, { class: "mk-toy" });
      const show = () => (node.textContent = this.model.get("buttons")[act]);
      return Object.assign(node, { show });
    });
  }
}

export default moduleOf(Cluster, VIEW);
