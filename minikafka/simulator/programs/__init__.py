"""A user's code in the simulator. Begin with process.py, which aio/ and scripts/ build on."""
