// Python runs in a worker, so the page stays responsive and can stop a cell that never ends.
//
//     from the page               to the page
//                                 { result }         Python has started
//     { code, functions }         { result }         a cell, and its outputs
//                                 { warning }        from the cell that is still running
//     { model, changes }          { model, changes } the state of a widget
//     { box, control, value }     { box }            a slider has moved, and its box after that
//                                 { closed }         a widget is gone
//                                 { failure }        Python cannot continue

import createPyodideModule from "./pyodide.asm.js";
import { loadPyodide } from "./pyodide.js";

const fail = error => postMessage({ failure: error.message ?? `${error}` });

// Synchronous, because Python's `import` waits for it.
function download(name, responseType) {
  const request = Object.assign(new XMLHttpRequest(), { responseType });
  request.open("GET", name, false);
  request.send();
  if (request.status !== 200) throw new Error(`${name}: HTTP ${request.status}`);
  return request.response;
}

// A blob, because the browser keeps receiving one while the worker is busy.
async function downloadInBackground(name) {
  const response = await fetch(name);
  if (!response.ok) throw new Error(`${name}: HTTP ${response.status}`);
  return response.blob();
}

let minikafka; // the promise of its archive

// Streaming needs a server that knows the .wasm MIME type, and Pyodide does not report its failure.
WebAssembly.instantiateStreaming = async (response, imports) => {
  try {
    const bytes = await (await response).arrayBuffer();
    // minikafka arrives while Python boots. An earlier request would take bandwidth from Python itself.
    minikafka ??= downloadInBackground("minikafka.zip");
    return await WebAssembly.instantiate(bytes, imports);
  } catch (error) {
    fail(error);
  }
};

async function start() {
  const python = await loadPyodide({
    createPyodideModule,
    stdin: () => null,
    indexURL: new URL(".", location.href).href,
    env: { HOME: "/home/pyodide", MINIKAFKA_PROGRESS: "" }, // the page stores the progress
  });
  const extractDir = python.runPython("import site; site.getsitepackages()[0]");
  function unpack(name) {
    try {
      python.unpackArchive(download(name, "arraybuffer"), "zip", { extractDir });
    } catch (error) {
      fail(error); // it is not the fault of the cell whose `import` has asked for it
    }
  }
  python.unpackArchive(await (await minikafka).arrayBuffer(), "zip", { extractDir });
  python.pyimport("kernel.standins").install(python.toPy(download("modules.json", "json")), unpack, code => (0, eval)(code));
  const kernel = python.pyimport("kernel.cells").Kernel(text => postMessage(JSON.parse(text)));
  onmessage = ({ data }) => {
    try { kernel.receive(JSON.stringify(data)); } catch (error) { fail(error); }
  };
  postMessage({ result: {} });
}

start().catch(fail);
