// Start a page's widgets and plots. mount.js, DARK, editor.js, controls.js, live.js and slides.js come before this file.

const { words: WORDS, worker: WORKER, plotly: PLOTLY } = JSON.parse(document.body.dataset.settings);
const darkScheme = matchMedia("(prefers-color-scheme: dark)");

// A browser may block storage. The page still works, but saves nothing.
function load(key) {
  try { return JSON.parse(localStorage.getItem(`minikafka.${key}`)); } catch { return null; }
}

function store(key, value) {
  try {
    if (value === null) localStorage.removeItem(`minikafka.${key}`);
    else localStorage.setItem(`minikafka.${key}`, JSON.stringify(value));
  } catch { /* see above */ }
}

function create(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties);
  node.append(...children);
  return node;
}

// Draw the outputs that were stored in the page. Each is followed by a script element with its data.
function drawStored(root) {
  for (const node of root.querySelectorAll(".plot")) drawPlot(node, node.nextElementSibling.textContent);
  return Promise.all([...root.querySelectorAll(".widget")].map(node =>
    node.view = mount(globalThis.modules[node.dataset.module], JSON.parse(node.nextElementSibling.textContent), node)));
}

// Figures use the light theme's colours. DARK maps them to dark ones.
function drawPlot(node, json = node.json) {
  node.json = json;
  const figure = JSON.parse(!darkScheme.matches ? json
    : json.replace(/#[0-9A-Fa-f]{6}/g, colour => DARK[colour.toUpperCase()] ?? colour));
  return Plotly.react(node, figure.data, figure.layout, { responsive: true, displaylogo: false });
}

function setProjector(isOn) {
  document.documentElement.dataset.size = isOn ? "projector" : "";
  document.getElementById("projector").ariaPressed = `${isOn}`;
  store("projector", isOn || null);
  window.dispatchEvent(new Event("resize"));
}

function clearProgress() {
  if (!confirm(WORDS.confirm_clear)) return;
  for (const key of ["predictions", "exercises", "functions", "edits"]) store(key, null);
  location.reload();
}

darkScheme.addEventListener("change", () => document.querySelectorAll(".plot").forEach(node => drawPlot(node)));
document.getElementById("projector").onclick = ({ target }) => setProjector(target.ariaPressed !== "true");
document.getElementById("clear").onclick = clearProgress;

const isDeck = Boolean(document.querySelector(".notes"));
if (isDeck) new Deck();
else setProjector(Boolean(load("projector")));
if (WORKER) new (isDeck ? Tasks : Chapter)(); // first, because it copies the outputs before they are drawn
drawStored(document).then(widgets => {
  autoplay(document.querySelector(".opening"));
  globalThis.minikafka = { widgets };
});
