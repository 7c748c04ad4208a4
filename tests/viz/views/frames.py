"""The frames of a replay, as shapes that a test can read."""

import re

from tests.viz.javascript import evaluated

# The frames of a replay at equal intervals, as a browser would show them.
FRAMES = """({ state, width, everyMs }) => {
  const film = filmOf(state), frames = [];
  let passed = 0;
  for (const [from, to, ms] of scheduleOf(film)) {
    for (let at = frames.length * everyMs; at < passed + ms; at += everyMs)
      frames.push(from + ((to - from) * (at - passed)) / ms);
    passed += ms;
  }
  return [...frames, film.steps.length - 1].map(position => {
    const moment = momentOf(film, position), { time, sentence } = moment;
    const { height, shapes } = pictureOf(state, width, moment, film);
    const plain = flat(shapes).map(({ tag, text, attributes }) => ({ tag, text, ...attributes }));
    return { time, sentence, height, shapes: plain.filter(it => !(it.text && it.stroke)) };
  });
}"""


def frames_of(view, width=810, every_ms=250):
    """The frames of a view's replay. All have one height, and no shape has a missing number."""
    frames = evaluated(view.files, FRAMES, state=view._shown, width=width, everyMs=every_ms)
    assert len({frame["height"] for frame in frames}) == 1
    assert not re.search("None|NaN|undefined", str([frame["shapes"] for frame in frames]))
    return frames


def texts_in(frame, pattern):
    return [shape for shape in frame["shapes"] if re.fullmatch(pattern, shape["text"] or "\n")]


def seconds_of(frames, words, every_ms=250):
    return sum(words in frame["sentence"] for frame in frames) * every_ms / 1_000
