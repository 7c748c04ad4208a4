"""Measures whether a view's buttons stay in their places."""

PLACES = """() => {
  const row = document.querySelector(".mk-controls").getBoundingClientRect();
  const buttons = [...document.querySelectorAll(".mk-controls button")];
  const boxes = buttons.map(it => it.getBoundingClientRect());
  const picture = document.querySelector(".mk-picture").offsetHeight;
  return [picture, ...boxes.map(({ x, y, width }) => [x, Math.round(y - row.y), width])];
}"""
RESIZE = """async width => {
  document.querySelector("main").style.width = `${width}px`;
  await new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)));
}"""


def resize(page, width):
    page.evaluate(RESIZE, width)


def places_of(page):
    """The picture's height, and each button's place among the controls."""
    return page.evaluate(PLACES)
