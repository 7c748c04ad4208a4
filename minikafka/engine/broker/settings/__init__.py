"""A broker's configs: their definitions, their file, and changes at run time."""
