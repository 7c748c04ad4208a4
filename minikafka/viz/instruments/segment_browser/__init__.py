"""`SegmentBrowser`: widget.py has its class, and segment_browser.js draws it."""
