"""The HTTP servers. They need Starlette and uvicorn: pip install ".[rest]"."""
