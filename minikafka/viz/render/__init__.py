"""Turns a picture into SVG, HTML or a chart. theme.py has the colours for all of them."""
