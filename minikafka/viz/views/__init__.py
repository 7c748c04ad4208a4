"""The eight views. Each shows one idea in plain words; view.py says how they work."""
