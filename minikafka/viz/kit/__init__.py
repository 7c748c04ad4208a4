"""Everything that a view may use, so that all views agree on their facts, words and symbols.

    Simulator ─► run.py ─► your `_read` ─► traits ─► your steps ─► view.director.js ─► your frames

A view is a subclass of `StoryView` in views/view.py, with a JavaScript file beside it. Most views
need only the first file of each list below. Code that only one view uses belongs in that view's
folder. LANGUAGE.md has the visual conventions.

To read a run, in Python:

    run.py                 the chosen part of a run and its account; counts and times in words
    colour_assignment.py   the colour of each key, member and transaction
    trace_index.py         the topics and servers that messages name; a node's life
    link_changes.py        cuts and repairs that belong together
    reassignments.py       a partition's reassignments
    price.py               lost records, and the time without a leader
    kills.py               killed consumers
    waiting.py             who still waits, and why there is nothing to draw (with stall_words.py)
    labels.py              words for records
    shortened_timeouts.py  names the timeouts that a built-in story has shortened

To draw it, in JavaScript:

    view.js                the widget: a picture, a play bar, a sentence and controls
    view.director.js       turns a list of steps into a paced replay
    drawing.js             `Picture`, which collects shapes; the width of a text
    glyphs.js              the symbols, such as a crown or a cut link
    view.shapes.js         records, arrows, motion, and shortened names
    view.labels.js         labels that give way to each other
    view.links.js          the links that a sentence about a cut describes
    view.words.js          joins words into sentences
    view.controls.js       choices and sliders
    rows.js                the value of a column at a given time

timing.py and view.timing.js are the base of a view on a time axis, such as `Batching`. minikafka.js
is the public interface for a user's own view. The other files are parts of view.js and of the frame
around every widget, which a view does not call itself.
"""
