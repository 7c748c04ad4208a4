// The alarms of alarms.py as a list. `null` means unknown.

import { element, thousands } from "../kit/drawing.js";

export const isRaised = (name, value) =>
  name === "ActiveControllerCount" ? value !== 1 : value > 0 && !/^Isr|Lag$/.test(name);

export const alarmRows = (values, meanings = {}) =>
  Object.entries(values).map(([name, value]) =>
    element(
      "div",
      { class: isRaised(name, value) ? "mk-raised" : null, title: meanings[name] },
      element("dt", {}, name),
      element("dd", {}, value === null ? "?" : thousands(value)),
    ),
  );
