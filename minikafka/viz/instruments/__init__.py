"""The detailed widgets. Only a folder's widget classes need the `lab` extra."""
