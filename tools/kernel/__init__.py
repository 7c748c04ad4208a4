"""The Python kernel that runs in a reader's browser, from the first click that needs it.

    the page                   a web worker
    tools/pages/live.js  ◄──►  worker.js ──► Pyodide (CPython as WebAssembly)
                                               cells.py      runs cells, and connects widgets
                                               standins.py   replaces modules that a browser lacks
                                               markup.py     Markdown and code as HTML

build.py writes these files into the site, together with minikafka and its dependencies.
bytecode.py compiles the modules that every page loads, which shortens the start.
JupyterLite would do the same job, but it would replace the page with a whole JupyterLab.
"""
