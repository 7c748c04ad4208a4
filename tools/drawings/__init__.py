"""The parts of `make figures` that no widget or chapter uses.

speed.py, libraries.py, tuning.py   charts of the measurements in tools/bench/measured/
states.py                           a state machine, drawn from its table of transitions
language.py, language.js            every symbol of the visual language
readme.py                           the README's examples, and the views that they draw
theatre.py                          the replay of the manual's theatre
moving.py                           pictures of successive moments as an animation
"""
