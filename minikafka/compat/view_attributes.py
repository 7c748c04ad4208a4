"""The attributes and methods of an instrument that its views have too, by the instrument's `files`.

Up to 0.4.0, a view had all of them. Do not add a name here; define it in the view instead.
"""

VIEW_ATTRIBUTES = {
    "group_view": "act at_ms costs look_for moment request response run story undo",
    "log_strip": "look_for moment story",
    "microscope": (
        "answered asked differ knobs look_for moment result runs selected sliders stops store "
        "stored story trouble"
    ),
    "segment_browser": "answer by has_own_look_for look_for moment steps story value",
    "theatre": (
        "act acts answered asked at_ms fork forks moment partitions play price problem "
        "replaced_rules request response scenes scope sim stories token view"
    ),
}
