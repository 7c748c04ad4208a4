"""The command line. A file is named after its commands, and `_SECTIONS` in main.py lists them.

common.py has the options and the output that they share.
"""

import sys

try:
    from minikafka.cli.main import main as main
except KeyboardInterrupt:  # Ctrl-C during the import: there is nothing to stop yet
    sys.exit(130)
