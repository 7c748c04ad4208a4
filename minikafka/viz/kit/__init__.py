"""What several pictures need from a run, so that they agree on its words, colours and messages."""
