"""The eight views. Each shows one idea in plain words; first.py says how they work."""
