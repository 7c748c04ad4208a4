"""The course. Import the public names from `minikafka.lab`.

chapters.py         the chapters in their order
exercises/          `check`, and each chapter's exercises (.py) and question cards (.toml)
predictions.py      `ask`, which shows a card
chapter_files.py    finds those files, for the course's chapters and for a teacher's
grading.py          `grade`, which runs students' notebooks; submissions.py finds them
build_kafka/        the lessons of *Build Kafka*
incidents/          the broken systems of chapter 16
helpers/            the other functions that the chapters' cells import
progress.py         what a reader has answered and solved
notebook_copies.py  the reader's own copies of the chapters
opening_widget.py   the widget that works before any cell has run

CONTRIBUTING.md has the steps that add an exercise or a chapter.
"""
