"""The HTTP servers. They need Starlette and uvicorn, which the extra `rest` installs."""
