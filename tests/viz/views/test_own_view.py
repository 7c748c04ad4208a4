"""A user's view: the two files of docs/teaching.md, in a folder outside the package."""

import re
import runpy
import sys
import threading
from _thread import interrupt_main
from importlib import import_module

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka import viz
from minikafka.viz.render import javascript
from minikafka.viz.render.linker import VIZ
from minikafka.viz.render.page import page
from minikafka.viz.render.theme import DARK, LIGHT
from tests.viz.javascript import evaluated
from tests.viz.views.helpers import show as show
from tests.waiting import wait_until

MANUAL = (VIZ.parents[1] / "docs/teaching.md").read_text(encoding="utf-8")
SOURCES = dict(re.findall(r"^\S+ sizes\.(py|js)\n(.*?)```", MANUAL, re.DOTALL | re.MULTILINE))
LAST = "orders-2 grows to offset 3."


@pytest.fixture
def folder(tmp_path, monkeypatch):
    folder = tmp_path / "my café’s course"
    folder.mkdir()
    for kind, source in SOURCES.items():
        (folder / f"sizes.{kind}").write_text(source, encoding="utf-8")
    monkeypatch.syspath_prepend(folder)
    yield folder
    sys.modules.pop("sizes", None)


def sizes():
    return import_module("sizes").Sizes()


def edit(folder, old, new):
    assert old in SOURCES["js"]
    (folder / "sizes.js").write_text(SOURCES["js"].replace(old, new), encoding="utf-8")


def test_it_has_a_text_a_picture_and_a_saved_form_with_both_themes(folder):
    view = sizes()
    assert view.text() == LAST and "__" not in view.svg()
    assert ">orders-2: 3</text>" in view.svg() and LIGHT["write"] in view.svg()
    saved, _ = view._repr_mimebundle_()
    assert DARK["write"] in saved["image/svg+xml"] and LAST in saved["text/html"]
    assert folder.name not in page(view)


def test_the_installed_reference_has_the_same_example():
    reference = (VIZ / "LANGUAGE.md").read_text(encoding="utf-8")
    assert [source in reference for source in SOURCES.values()] == [True, True]


def test_the_class_of_a_cell_finds_its_file_in_the_current_directory(folder, monkeypatch):
    monkeypatch.chdir(folder)
    cell = {"__name__": "a cell"}
    exec(SOURCES["py"], cell)
    monkeypatch.chdir(folder.parent)
    assert cell["Sizes"]().text() == LAST


def test_the_class_of_a_script_finds_its_file_from_any_directory(folder):
    assert runpy.run_path(str(folder / "sizes.py"))["Sizes"]().text() == LAST


def test_an_edit_needs_no_new_kernel(folder):
    assert sizes().text() == LAST
    edit(folder, "grows to", "rises to")
    assert sizes().text() == "orders-2 rises to offset 3."
    assert "rises to" in page(sizes())


@pytest.mark.parametrize("name", ["offsets", "view", "drawing", "minikafka", "loading"])
def test_its_name_may_be_one_of_ours(folder, name):
    (folder / "sizes.js").rename(folder / f"{name}.js")

    class Own(viz.View, files=folder / f"{name}.js"):
        pass

    assert Own(data=[{"log": "a", "end": 1}]).text() == "a grows to offset 1."
    assert "grows to offset" not in viz.Offsets().text()


def test_its_files_may_be_saved_in_any_style_and_import_each_other(folder):
    (folder / "drawing.js").write_text("export const verb = 'wächst'", encoding="utf-8")
    source = "import {verb} from './drawing.js' // mine\nconsole.log(verb)\n" + SOURCES["js"]
    source = source.replace("grows", "${verb}").replace('"minikafka";', "'minikafka'")
    (folder / "sizes.js").write_text(source, encoding="utf-8-sig", newline="\r\n")
    assert sizes().text() == "orders-2 wächst to offset 3."


def test_a_label_may_be_a_number(folder):
    edit(folder, "`${log}: ${from}`", "row")
    assert ">0</text>" in sizes().svg()


def test_a_missing_file_is_named_with_its_folder(folder):
    (folder / "sizes.js").unlink()
    with pytest.raises(ImportError, match=re.escape(f"no file sizes.js in the folder {folder}")):
        sizes()


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("return steps;", "return steps steps;", ", line 7: SyntaxError"),
        ("picture.width /", "width /", ", line 12: ReferenceError: width is not defined"),
        ("step.ends[log] ?? 0", "step.ends[log].valueOf()", ", line 14: TypeError"),  # early frame
        ('"write"', '"red"', ': Error: the theme has no colour "red"'),
        ('{ fill: "write" }', '"write"', ", line 16: Error: the style of a rect must be an"),
        ("{ fill:", "{ colour:", ': Error: the style of a rect has "colour"'),
        ("{ fill:", "{ strokeWidth: 2, fill:", ': Error: the style of a rect has "strokeWidth"'),
        (", 16, {", ", {", ": Error: the height of a rect is an object"),
        ("picture.rect(", "picture.line(", ", line 16: Error: a line needs a style"),
        ("viewOf(stepsOf, draw)", "{ stepsOf, draw }", r": Error: .* viewOf\(stepsOf, draw\)"),
        ("44 * row + 20", "44 * log", ": Error: the y of a rect is NaN"),
        ("picture.height =", "picture.tall =", ": Error: .* must set the picture's height"),
        ("return steps;", "return [];", ": Error: the steps must be"),
        ("export default ", "", " needs a default export"),
        ("{ viewOf }", "{ viewOff }", " imports viewOff, which minikafka.js does not export"),
        ('"minikafka"', '"d3"', " has a form that the linker does not know"),
    ],
)
def test_an_error_names_the_file(folder, old, new, error):
    edit(folder, old, new)
    with pytest.raises(
        (RuntimeError, ImportError), match=re.escape(f"{folder / 'sizes.js'}") + error
    ):
        sizes()


@pytest.mark.real_time
def test_an_endless_loop_is_stopped(folder, monkeypatch):
    monkeypatch.setattr(javascript, "USERS_SECONDS", 0.5)
    edit(folder, "return steps;", "while (true);")
    with pytest.raises(RuntimeError, match=r"sizes\.js.*: it does not finish"):
        sizes()


@pytest.mark.real_time
def test_an_endless_loop_can_be_interrupted_and_the_next_attempt_works(folder, monkeypatch):
    def drawing():
        return [each for each in threading.enumerate() if each.name == "minikafka-view"]

    def interrupt():
        wait_until(drawing)
        interrupt_main()

    monkeypatch.setattr(javascript, "USERS_SECONDS", 2)
    edit(folder, "return steps;", "while (true);")
    with pytest.raises(KeyboardInterrupt):
        threading.Thread(target=interrupt).start()
        sizes()
    [looping] = drawing()
    edit(folder, "grows to", "rises to")
    assert sizes().text() == "orders-2 rises to offset 3."
    looping.join()


def test_a_mistake_in_the_class_is_named(folder):
    class Own(viz.View, files=folder / "sizes"):
        pass

    class Forgetful(Own):
        def __init__(self):
            self.data = []

    with pytest.raises(TypeError, match=r"Own has no argument 'titel'\. Did you mean 'title'"):
        Own(data=[], titel="Logs")
    with pytest.raises(TypeError, match=r"Forgetful.__init__ must call super\(\).__init__"):
        Forgetful().svg()
    with pytest.raises(TypeError, match=r'not an attribute.* class Other\(View, files="…"\)'):

        class Other(viz.View):
            files = "sizes"


def test_only_a_views_own_methods_can_add_an_attribute(folder):
    class Own(viz.View, files=folder / "sizes"):
        def remember(self):
            self.latest = 1

    own = Own(data=[])
    own.remember()
    own.latest = 2
    for view in own, viz.Segments():
        for name in "more", "titel":
            with pytest.raises(AttributeError, match=f"has no attribute '{name}'"):
                setattr(view, name, True)
            assert not hasattr(view, name)


def test_data_must_be_json_and_is_not_drawn_if_it_is_missing(folder):
    class Own(viz.View, files=folder / "sizes"):
        pass

    with pytest.raises(TypeError, match="data of Own must be JSON: convert the bytes to text"):
        Own(data=[{"log": b"a"}])
    assert Own(missing="Nothing was written.").text() == "Nothing was written."
    with pytest.raises(TypeError, match="must name its JavaScript file"):
        viz.View(data=[])


@pytest.mark.slow
def test_without_still_pictures_the_browser_shows_the_error(folder, monkeypatch, show):
    monkeypatch.setitem(sys.modules, "quickjs", None)
    edit(folder, "step.ends[log] ?? 0", "step.ends[log].valueOf()")
    opened = show(sizes())
    opened.get_by_role("slider", name="Time").press("Home")
    opened.get_by_text("sizes.js: TypeError").wait_for()


def test_a_long_replay_keeps_every_caption(folder):
    view = sizes()
    view.data = [{"log": "orders-0", "end": end} for end in range(1, 41)]
    film = "({ state }) => Object.values($modules).at(-1).default.drawing.filmOf(state)"
    steps = evaluated(view.files, film, state=view._shown)["steps"]
    assert len([step for step in steps if step.get("sentence")]) == 41
