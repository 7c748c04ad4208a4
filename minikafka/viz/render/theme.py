"""The design tokens: one table, read by CSS, SVG and plotly.

Five concepts are colour-coded. Each also has a shape, so colour is never the only cue:

    write    a producer, a batch that lands      nib: points out or down
    commit   high watermark, acknowledged        solid post, filled flag, tick
    read     a consumer and its position         notch, pointer from below
    rule     leader, epoch, vote                 crown, ribbon, circle
    lost     crash, cut, drop                    cross, crack, dashes

Waiting is hatched in `edge`, and a selection uses `ink`. Each concept has three tokens: a plain one
for marks and lines, `-text` for text, and `-soft` for backgrounds. tests/viz/render/test_theme.py
checks that text has a contrast of 4.5 : 1 and marks 3 : 1, and that readers without red or green
cones can tell any two marks apart (Viénot et al. 1999, OKLab).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.support.extras import needs

if TYPE_CHECKING:
    from plotly.graph_objects import layout

LIGHT = {
    "page": "#F7F6F2", "surface": "#FFFFFF", "raised": "#F3F3EF",
    "cell": "#E6E8E9", "line": "#DCDBD5", "edge": "#848A94",
    "ink": "#15181D", "ink-2": "#474D57", "ink-3": "#5D636D", "inv": "#FFFFFF",
    "write": "#C86B15", "write-text": "#8A4B00", "write-soft": "#FBE9CE",
    "commit": "#0B5C64", "commit-text": "#0B5A62", "commit-soft": "#D3ECEC",
    "read": "#4A84FB", "read-text": "#1A56B8", "read-soft": "#DFEAFD",
    "rule": "#8C1FBA", "rule-text": "#7A1BA3", "rule-soft": "#F1E2F9",
    "lost": "#AE0500", "lost-text": "#A30A06", "lost-soft": "#FBE0DD",
    "who-1": "#3A89EE", "who-1-soft": "#C6DDFB", "who-2": "#AC851D", "who-2-soft": "#F8E4AA",
    "who-3": "#19826D", "who-3-soft": "#BDEBD3", "who-4": "#6E18E0", "who-4-soft": "#E3D3FA",
    "who-5": "#074563", "who-5-soft": "#C9DCE2", "who-6": "#EE14AB", "who-6-soft": "#FBD3EE",
}  # fmt: skip
DARK = {
    "page": "#0E1013", "surface": "#15181C", "raised": "#1D2126",
    "cell": "#2F353C", "line": "#2B3037", "edge": "#78818D",
    "ink": "#ECEEF0", "ink-2": "#BCC2CA", "ink-3": "#A0A8B2", "inv": "#15181C",
    "write": "#FFC164", "write-text": "#FFC97A", "write-soft": "#3A2A12",
    "commit": "#84EEE4", "commit-text": "#84EEE4", "commit-soft": "#0F3638",
    "read": "#4167DE", "read-text": "#9CBEFF", "read-soft": "#18294A",
    "rule": "#CE8FF8", "rule-text": "#DDAEFB", "rule-soft": "#331F45",
    "lost": "#F0352B", "lost-text": "#FF948C", "lost-soft": "#451B19",
    "who-1": "#2A6FF9", "who-1-soft": "#1E3468", "who-2": "#F8BE2F", "who-2-soft": "#554017",
    "who-3": "#3BC09C", "who-3-soft": "#143D2E", "who-4": "#BB91F9", "who-4-soft": "#392460",
    "who-5": "#A9EFF8", "who-5-soft": "#29505A", "who-6": "#BE2DA1", "who-6-soft": "#521C47",
}  # fmt: skip
DARK_OF = {LIGHT[name]: DARK[name] for name in LIGHT}
"""The dark theme's colour for each colour of the light theme."""
MARKS = ("write", "commit", "read", "rule", "lost", "edge")
"""The colours that distinguish the concepts. The colour-vision test compares them."""
WHO = ("who-1", "who-2", "who-3", "who-4", "who-5", "who-6")
"""The colours of keys, members and transactions (colour_assignment.py). None of them is red."""

SANS = (
    'Inter, system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", "Noto Sans", '
    '"DejaVu Sans", sans-serif'
)
MONO = '"JetBrains Mono", ui-monospace, "SF Mono", Menlo, Consolas, "DejaVu Sans Mono", monospace'

# The (light, dark) selectors of each host application, weakest first. The system's preference is
# weaker than all of them. VS Code's light high-contrast theme also has the dark one's class.
_HOSTS = (
    ("html[theme=light]", "html[theme=dark]"),  # Colab
    ('[data-jp-theme-light="true"]', '[data-jp-theme-light="false"]'),  # JupyterLab
    (
        ".vscode-light,.vscode-high-contrast-light",
        ".vscode-dark,.vscode-high-contrast:not(.vscode-high-contrast-light)",
    ),
    ("[data-theme=light]", "[data-theme=dark]"),  # this page, explicitly
)


def css(scope: str = ".mk") -> str:
    """The tokens as custom properties of elements that match `scope`, light and dark.

    The properties are named `--mk-write` and so on. The notebook application chooses the theme. If
    it does not, the system's preference applies.
    """
    fonts = f"--mk-sans:{SANS};--mk-mono:{MONO};"
    light, dark = _properties(LIGHT, "light"), _properties(DARK, "dark")
    return f"{scope}{{{fonts}{light}}}\n{when_dark(scope, dark)}\n"


def when_dark(scope: str, rules: str) -> str:
    """A style sheet that nests `rules` in `scope` and applies them only in a dark theme."""
    light = [says_light for says_light, _ in _HOSTS]
    by_host = ",".join(
        f":where({says_dark}) {scope}:where(:not(:is({','.join(light[strength:])}) *))"
        for strength, (_, says_dark) in enumerate(_HOSTS)
    )
    by_system = f"{scope}:where(:not(:is({','.join(light)}) *))"
    return f"{by_host}{{{rules}}}@media (prefers-color-scheme:dark){{{by_system}{{{rules}}}}}"


def _properties(tokens: dict[str, str], scheme: str) -> str:
    return f"color-scheme:{scheme};" + "".join(f"--mk-{k}:{v};" for k, v in tokens.items())


def plotly_template(scheme: str = "light") -> layout.Template:
    """The same look for a plotly figure: `figure.update_layout(template=plotly_template())`."""
    with needs("a chart", "lab"):
        from plotly.graph_objects import layout

    tokens = {"light": LIGHT, "dark": DARK}[scheme]
    axis = {
        "gridcolor": tokens["line"],
        "linecolor": tokens["edge"],
        "zerolinecolor": tokens["edge"],
        "tickfont": {"size": 11, "color": tokens["ink-3"]},
        "title": {"font": {"size": 12, "color": tokens["ink-2"]}},
    }
    return layout.Template(
        layout={
            "font": {"family": SANS, "size": 12, "color": tokens["ink"]},
            "title": {"font": {"size": 17, "color": tokens["ink"]}, "x": 0, "xref": "paper"},
            "paper_bgcolor": tokens["surface"],
            "plot_bgcolor": tokens["surface"],
            "colorway": [tokens[mark] for mark in MARKS],
            "xaxis": axis,
            "yaxis": axis,
            "margin": {"l": 56, "r": 16, "t": 48, "b": 44},
        }
    )
