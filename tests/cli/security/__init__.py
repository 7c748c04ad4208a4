"""Our tools and programs on a secured broker."""
