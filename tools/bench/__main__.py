"""`make bench`."""

from bench.commands import main

main()
