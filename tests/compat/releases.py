"""The table of releases. CONTRIBUTING.md has the steps that add one.

Each release has a sample of its stored data in this folder, in `data-VERSION.tar.xz`. It is made by
the code of that release, and never changes.
"""

RELEASES = {
    "0.1.0": "7383be26f6924f75a29e2478e4a726f10879d723",  # the last of four with this version
    "0.2.0": "8f444936355d7a05d950891a7cdc219e078b12e3",
    "0.3.0": "2aea80e8e50957ec1b94980beeb84b75f333f1a1",
    "0.4.0": "8935ba64719f613a03d82579d2e6d546a39ee0e8",
    "0.5.0": "dec166f03c8e2d0a665e8ce26bb33c954f62d441",
    "0.6.0": "8b4fc5758c73d8bb12846c428d8d58d9c6b78aff",
    "0.7.0": "5479c0c25bc1eb8e31f19b2ac9c0a6527c08d4e3",
}
"""The commit of each version, the oldest first. The repository has no tags."""

LATEST_RELEASE = [*RELEASES.values()][-1]
