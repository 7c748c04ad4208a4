// What a user's view imports from "minikafka". "The smallest view" in LANGUAGE.md describes it.

import { flat, Picture } from "./drawing.js";
import { momentOf, paced } from "./view.director.js";
import { moduleOf, View } from "./view.js";

const REHEARSAL = { width: 720, frames: 100 };

function styleOf(tag, style) {
  if (style === undefined || typeof style === "object") return style;
  throw new Error(`the style of a ${tag} must be an object, such as { fill: "write" }`);
}

class UsersPicture extends Picture {
  rect(x, y, width, height, style) {
    super.rect(x, y, width, height, styleOf("rect", style));
  }

  line(x1, y1, x2, y2, style) {
    if (!styleOf("line", style)?.stroke) throw new Error('a line needs a style such as { stroke: "ink" }');
    super.line(x1, y1, x2, y2, style);
  }

  circle(x, y, radius, style) {
    super.circle(x, y, radius, styleOf("circle", style));
  }

  path(points, style) {
    super.path(points, styleOf("path", style));
  }

  // A label may be a number, even 0.
  text(x, y, words, colour, size, style) {
    if (words === undefined) throw new Error("the words of a text are undefined");
    super.text(x, y, `${words}`, colour, size, styleOf("text", style));
  }
}

// An error in the user's code takes the place of the caption.
class UsersView extends View {
  paint() {
    this.reporting(() => super.paint());
  }

  draw(moment) {
    this.reporting(() => super.draw(moment));
  }

  reporting(act) {
    try {
      act();
    } catch (error) {
      this.say(`${this.model.get("file_name")}: ${error}`);
    }
  }
}

// The SVG attributes whose names have no hyphen.
const ONE_WORD = `x y x1 y1 x2 y2 cx cy r rx ry d dx dy width height fill stroke opacity transform rotate class id style
  role cursor display visibility filter mask pathLength textLength lengthAdjust`.split(/\s+/);

// Throw for a shape that a browser would silently leave out, or paint black.
function check({ tag, attributes }, colours) {
  for (const [name, value] of Object.entries(attributes)) {
    if (!name.includes("-") && !ONE_WORD.includes(name))
      throw new Error(
        `the style of a ${tag} has "${name}", which is not an SVG attribute such as fill or stroke_width`,
      );
    if (value?.constructor === Object) throw new Error(`the ${name} of a ${tag} is an object; a style comes last`);
    if (value === undefined || /NaN|Infinity/.test(value)) throw new Error(`the ${name} of a ${tag} is ${value}`);
    if (["fill", "stroke"].includes(name) && value !== "none" && !colours.includes(value))
      throw new Error(`the theme has no colour "${value}"; it has ${colours.join(", ")}`);
  }
}

// The default export of a view with these two functions.
export function viewOf(stepsOf, draw) {
  function filmOf({ data }) {
    const steps = stepsOf(data);
    if (!steps?.[0]?.sentence || !steps.at(-1).sentence)
      throw new Error("the steps must be an array whose first and last step have a sentence");
    return { steps: paced(steps) }; // every caption stays, however long the replay gets
  }

  function pictureOf({ data }, width, moment) {
    const picture = new UsersPicture(width);
    draw(picture, data, moment);
    if (!(picture.height > 0)) throw new Error("the function that draws must set the picture's height");
    return picture;
  }

  // Draw frames from the whole film, so that Python can report an error before a reader meets it.
  function rehearse({ state, colours }) {
    if (state.missing) return;
    const film = filmOf(state);
    const end = film.steps.length - 1;
    const stride = Math.ceil((2 * end + 1) / REHEARSAL.frames) / 2;
    for (let position = end; position >= 0; position -= stride)
      for (const shape of flat(pictureOf(state, REHEARSAL.width, momentOf(film, position)).shapes))
        check(shape, colours);
  }

  class Own extends UsersView {
    constructor(model, el) {
      super(model, el, ["data"], { filmOf, pictureOf });
    }
  }
  return { ...moduleOf(Own, { filmOf, pictureOf }), rehearse };
}
