// Below a log of Offsets: the position and the lag of each reader, the committed offsets, kills and losses.

import { fitting, plural, textWidth } from "../../widgets/drawing.js";
import { between, clipped, shortNames, straightArrow } from "../view.shapes.js";
import { commitPost } from "./offsets.logs.js";
import { KILLS } from "../../instruments/log_strip/log_strip.moment.js";
import { cross } from "../../widgets/glyphs.js";

export const NOTE = 18; // the height of a commit, a kill or a loss

// The labels below a log, from the top down. A line up to the log ends at the first one in its way.
class Labels {
  constructor(p, top) {
    Object.assign(this, { p, top, boxes: [] });
  }

  // On the right of `x`, or on its left if that has room for a longer wording.
  beside(x, y, wordings, colour, size = 12) {
    const bold = size > 12;
    const room = Math.max(x, this.p.width - x) - 12;
    const words = fitting(wordings, room, size, bold) || clipped(wordings.at(-1), room, size, bold);
    const wide = textWidth(words, size, bold);
    const isRight = x + 8 + wide <= this.p.width;
    const left = isRight ? x + 8 : x - 12 - wide;
    this.boxes.push({ left: left - 9, right: left + wide + 13, bottom: y + 4 });
    this.p.text(isRight ? left : x - 12, y, words, colour, size, { bold, text_anchor: isRight ? "start" : "end" });
  }

  ceilingAt(x) {
    return Math.max(this.top, ...this.boxes.filter(it => it.left < x && x < it.right).map(it => it.bottom));
  }
}

// A bar over a reader's lag, and a hatch over what an open transaction holds back. Its position is at `x`.
export function drawLag(p, [, next, , , lag, held, start, , colour], { axis, toneOf }, [x, y], thick) {
  const readable = lag ? start + lag : next;
  const begin = start === next ? x : axis.x(start);
  const end = lag ? axis.x(readable) : x;
  if (lag) p.rect(begin, y, Math.max(1, end - begin), thick, { fill: toneOf(colour) });
  if (held) p.hatch(end, y - 1, axis.x(readable + held) - end, thick + 2, "ink-2", 4);
}

// Nobody knows how far a program was if only its fetches are recorded.
export const endingOf = ([, next, ended, , , , , verb]) => (verb === "read" ? `${ended} at ${next}` : ended);
export const lagOf = ([, , , , lag, held]) => (held && !lag ? "held up" : lag === null ? "lag unknown" : `lag ${lag}`);

function drawReader(labels, reader, short, [x, top], layout) {
  const [name, next, ended, group, lag, held, , verb, own] = reader;
  const { toneOf, line, isLarge } = layout;
  const y = top + line - 2;
  const colour = KILLS.includes(ended) ? "lost-text" : ended ? "ink-2" : "ink";
  const doing = ended ? endingOf(reader) : `${verb === "read" ? "reads" : "fetches"} ${next} next`;
  const states = [ended && !(held && !lag) ? "" : ` · ${lagOf(reader)}`];
  if (held && !lag) states.unshift(" · held up by the open transaction");
  const names = [group && group !== name && layout.hasGroups ? `${name} (group ${group})` : name, name];
  straightArrow(labels.p, x, y, x, labels.ceilingAt(x) + 3, toneOf(own));
  if (!ended || held) drawLag(labels.p, reader, layout, [x, top + (isLarge ? 12 : 6)], 4);
  const wordings = states.flatMap(state => names.map(who => `${who} ${doing}${state}`));
  const brief = ended ? `${short} ${doing}` : short + states.at(-1);
  labels.beside(x, y, [...wordings, brief], colour, isLarge && labels.p.width > 500 ? 13 : 12);
}

// The picture has `moved` by this part from the `row` to the `coming` one.
export function drawReaders(p, [row, coming, moved], layout, top) {
  const { axis, tall, line } = layout;
  const labels = new Labels(p, top + tall);
  const fullNames = row.readers.map(([name]) => name);
  const names = shortNames(fullNames, p.width / 3.5);
  let y = top + tall;
  row.readers.forEach((reader, i) => {
    const x = between(axis.middle(reader[1]), axis.middle(coming.readers[i][1]), moved);
    if (reader[1] >= 0) drawReader(labels, reader, names[i], [x, y], layout);
    y += line;
  });
  row.commits.forEach(([group, offset], i) => {
    y += NOTE;
    if (offset < 0) return;
    const x = between(axis.x(offset), axis.x(coming.commits[i][1]), moved);
    const wordings = [`group ${group}`, clipped(group, 60, 12)].map(name => `${name} committed ${offset}`);
    p.line(x, top, x, top + tall, { stroke: "ink", stroke_width: 2 });
    commitPost(p, x, labels.ceilingAt(x), y);
    labels.beside(x, y, wordings, "ink");
  });
  for (const [name, words, offset] of row.kills) {
    y += NOTE;
    if (offset < 0) continue;
    const x = axis.middle(offset);
    const short = names[fullNames.indexOf(name)];
    cross(p, x, y - 4, 4);
    labels.beside(x, y, [`${name} ${words}`, `${short} ${words}`, words, words.split(",")[0]], "lost-text");
  }
  for (const [kind, offset, count] of row.losses) {
    y += NOTE;
    const x = axis.x(offset);
    const [verb, detail] = kind === "drop" ? ["deleted", "with their topic"] : ["lost", `from offset ${offset}`];
    const words = `${plural(count, offset < row.end ? "earlier record" : "record")} ${verb}`;
    p.rect(x, top + tall + 1, axis.x(offset + count) - x, 4, { fill: "lost" });
    cross(p, x, y - 4, 4);
    labels.beside(x, y, [`${words} ${detail}`, words, `${count} ${verb}`], "lost-text");
  }
}
