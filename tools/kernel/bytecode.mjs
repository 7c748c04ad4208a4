// Runs bytecode.py in Pyodide, with Node.js: node bytecode.mjs PYODIDE_FOLDER KERNEL_FOLDER RESULT_FILE

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const [indexURL, kernel, result] = process.argv.slice(2);
try {
  const { loadPyodide } = await import(pathToFileURL(join(indexURL, "pyodide.mjs")));
  // With a fixed seed, every build takes the same steps, and so writes the same bytes.
  const python = await loadPyodide({ indexURL, env: { MINIKAFKA_PROGRESS: "", PYTHONHASHSEED: "0" } });
  python.mountNodeFS("/site", kernel);
  python.runPython("import shutil, site; shutil.unpack_archive('/site/minikafka.zip', site.getsitepackages()[0])");
  writeFileSync(result, python.pyimport("kernel.bytecode").compiled("/site", code => (0, eval)(code)));
} catch (error) {
  console.error(error.message ?? error); // Node.js would also print Pyodide's source line, which has 1 MB
  process.exit(1);
}
