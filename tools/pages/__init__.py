"""The course as web pages, which `make site` builds from executed notebooks.

    page.py      a notebook as a page, and the files that all pages share
    frame.py     what surrounds the text of every page, with frame.css
    front.py     the front page
    outline.py   the sections of a page
    search.py    the text that search.js searches
    sources.py   tiny/ and rules/ as pages
    manual.py    the manual, and the files that it links to
    reference.py the API reference and the list of trace events, from the package's code
    site.js      starts the widgets and plots of a page
    live.js      runs the cells, with editor.js, controls.js and the kernel in tools/kernel
    recordings.js  the outputs before Python runs, and how they become live
    slides.js    a page with speaker's notes as a slide deck, with slides.css
    words.toml   the text of the controls, in each language

The pages load nothing from other servers, unlike nbconvert's pages. They work from any file server,
and everything except the kernel also works from a folder.
"""
