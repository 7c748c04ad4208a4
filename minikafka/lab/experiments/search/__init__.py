"""`search` looks for the faults that harm a story. Begin with search.py."""
