"""`sweep` measures a story with every combination of some settings. Begin with sweep.py."""
