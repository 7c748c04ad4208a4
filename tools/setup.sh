#!/usr/bin/env bash
# tools/setup.sh VENV [MODE]: a virtual environment with minikafka and what the notebooks and the
# tests need. Needs Python 3.14 or newer and the package index; no root.
#
#   locked       the versions in requirements.lock, which are known to work together
#   lab          only those of them that the course needs (requirements-lab.lock)
#   newest       the newest version of every package
#   lowest       the lowest versions that pyproject.toml allows for all extras together
#   lowest-lab   the same, but the `lab` extra keeps its own bounds where the tests ask for more
#
# An environment that has the tests' packages keeps its mode, if MODE is `lab` or is missing. The
# mode is stored in VENV/.ready. Setup is skipped while that file is newer than its inputs.
# Nothing that the user has installed is deleted: an environment that cannot work is renamed.
set -euo pipefail
venv=$1
ready=$venv/.ready
is=$(cat "$ready" 2>/dev/null || true)
mode=${2:-locked}
if [[ ${2:-lab} == lab && ${is:-lab} != lab ]]; then
    mode=$is
fi

# The folder of the packages, and their names. The folder changes when the clone moves, or when
# the system gets a newer Python.
contents() {
    local folder
    folder=$("$venv/bin/python" -c 'import sysconfig; print(sysconfig.get_path("purelib"))')
    echo "$folder"
    ls "$folder" | sed -n 's/-[^-]*[.]dist-info$//p'
}

# The user may add packages, or change their versions. But `uv sync` also removes some.
is_complete() {
    [[ -s $venv/.contents ]] && ! grep -qvxFf <(contents 2>/dev/null) "$venv/.contents"
}

# The installed metadata holds a copy of the version, which `minikafka --version` prints.
if [[ $is == "$mode" && $ready -nt pyproject.toml && $ready -nt requirements.lock \
    && $ready -nt requirements-lab.lock && $ready -nt tools/setup.sh \
    && $ready -nt minikafka/version.py ]] && is_complete; then
    exit
fi

pip() {
    "$venv/bin/python" -m pip --disable-pip-version-check "$@"
}

succeeds() {
    "$@" >/dev/null 2>&1
}

# This runs the interpreter, because a version manager's shim may be broken.
is_new_enough() {
    succeeds "$1" -c 'import sys; sys.exit(sys.version_info < (3, 14))'
}

find_uv() {
    uv=$venv/bin/uv
    succeeds "$uv" --version || uv=uv
    succeeds "$uv" --version
}

is_usable() {
    # Without its pyvenv.cfg, an environment would install into the Python that has made it.
    local is_own='import os, sys; sys.exit(not os.path.samefile(sys.prefix, sys.argv[1]))'
    is_new_enough "$venv/bin/python" && succeeds "$venv/bin/python" -c "$is_own" "$venv" || return
    # uv makes environments without pip, and so does Debian's Python without python3-venv.
    succeeds pip --version || succeeds "$venv/bin/python" -m ensurepip --default-pip || find_uv
}

create_with_any_python() {
    local pythons=(python3.14 python3.15 python3 python)
    local python failure=
    [[ -z ${PYTHON:-} ]] || pythons=("$PYTHON")
    for python in "${pythons[@]}"; do
        is_new_enough "$python" || continue
        if failure=$("$python" -m venv "$venv" 2>&1); then
            echo "created $venv with $("$python" --version)"
            return
        fi
        failure+=$'\n'"$python cannot create $venv. On Debian and Ubuntu, install python3-venv."
        rm -rf "$venv"
    done
    echo "${failure:-minikafka needs Python 3.14 or newer, and has tried: ${pythons[*]}}" >&2
    echo "To name another Python, add PYTHON=/path/to/python3 to the make command." >&2
    return 1
}

create() {
    earlier=
    if [[ -n $(ls -A "$venv" 2>/dev/null) || -L $venv ]]; then
        earlier=$venv-$(date +%Y-%m-%d-%H%M%S)
        mv "$venv" "$earlier"
    fi
    # After an error or Ctrl-C, the next run must not take a half-made environment for a whole one.
    trap 'rm -rf "$venv"; [[ -z $earlier ]] || mv "$earlier" "$venv"' EXIT
    create_with_any_python
    trap - EXIT
    if [[ -n $earlier ]]; then
        echo "The earlier $venv has no working Python 3.14 or newer, or cannot install packages." \
             "It is kept as $earlier, with any packages that you have added."
    fi
    if ! "$venv/bin/python" -c 'import sys; sys.exit(sys.version_info.minor > 15)'; then
        echo "minikafka is tested up to 3.15. With this newer Python, some packages may need a" \
             "compiler. To choose another, remove $venv and run: make setup PYTHON=python3.15" >&2
    fi
}

# Each command in an environment names its Python by an absolute path. After a move that path is
# gone, and after a copy it would run the original's code.
correct_paths() {
    "$venv/bin/python" - <<'END'
import re, shlex, sys
from pathlib import Path

venv = Path(sys.prefix)
name = re.escape(venv.name)
header = re.compile(rf"\A#!(/bin/sh\n'+exec' )?['\"]?/.*/{name}/bin/python.*\n(?(1).*\n)")
variable = re.compile(rf"(VIRTUAL_ENV[= ])['\"]?/.*/{name}['\"]?$", re.MULTILINE)
new_header = f"#!{sys.executable}\n"
if " " in new_header or len(new_header.encode()) > 127:  # a "#!" line cannot hold such a path
    new_header = f"#!/bin/sh\n'''exec' {shlex.quote(sys.executable)} \"$0\" \"$@\"\n' '''\n"
for file in (venv / "bin").iterdir():
    if file.is_symlink() or not file.is_file() or file.stat().st_size > 1_000_000:
        continue
    old = file.read_bytes().decode(errors="surrogateescape")
    new = header.sub(lambda _: new_header, old)
    new = variable.sub(lambda found: found[1] + shlex.quote(str(venv)), new)
    if new != old:
        file.write_bytes(new.encode(errors="surrogateescape"))
END
}

if is_usable; then
    correct_paths
else
    create
fi

uv_pip() {
    "$uv" pip "$@" --python "$venv/bin/python"
}

# uv does not read pip's settings, so it would ignore a company's index or proxy.
is_configured_for_pip_alone() {
    local settings
    settings=$(pip config list 2>/dev/null)
    if [[ $settings == *.proxy=* \
        && -z ${HTTPS_PROXY:-}${https_proxy:-}${ALL_PROXY:-}${all_proxy:-} ]]; then
        return 0
    fi
    [[ $settings == *index-url=* || $settings == *.no-index=* ]] && ! uv_has_an_index
}

uv_has_an_index() {
    [[ -n ${UV_DEFAULT_INDEX:-}${UV_INDEX:-}${UV_INDEX_URL:-}${UV_EXTRA_INDEX_URL:-} ]] \
        || grep -Eqs '^ *(\[\[index\]\]|(extra-|no-)?index(-url)? *=)' uv.toml /etc/uv/uv.toml \
            "${UV_CONFIG_FILE:-${XDG_CONFIG_HOME:-${HOME:-}/.config}/uv/uv.toml}"
}

get_uv() {
    succeeds pip --version || return
    echo "getting uv, a fast installer"
    sed -n '/^uv==/,/[^\\]$/p' requirements.lock > "$venv/uv.txt"
    pip install --quiet --only-binary :all: --require-hashes --requirement "$venv/uv.txt"
}

use_pip() {
    echo "$1, so pip installs the packages. This takes a few minutes."
    installer=pip
}

install() {
    if [[ $installer == uv ]]; then
        uv_pip install "$@" && return
        succeeds pip --version || return
        use_pip "uv has failed"
    fi
    pip install "$@"
}

install_locked() {
    # A lock file is complete. --no-deps keeps out the packages that pyproject.toml excludes.
    install --no-deps --require-hashes --requirement "$1"
    # The build backend is already installed, so no other version of it is fetched here.
    install --quiet --no-deps --no-build-isolation --editable .
}

lowest_versions() {
    .venv/bin/uv pip compile pyproject.toml --resolution lowest-direct --python "$venv/bin/python" "$@"
}

trap 'exit 130' INT  # Ctrl-C is no reason to try pip
rm -f "$ready"
installer=uv
if is_configured_for_pip_alone; then
    use_pip "An index or a proxy is configured only for pip"
elif get_uv; then
    uv=$venv/bin/uv
elif ! find_uv; then
    use_pip "uv cannot be installed"
fi

echo "installing minikafka and the $mode packages into $venv"
case $mode in
    lab)
        install_locked requirements-lab.lock
        ;;
    locked)
        install_locked requirements.lock
        ;;
    newest)
        PIP_UPGRADE_STRATEGY=eager install --upgrade --editable '.[lab,test]'
        ;;
    lowest)
        lowest_versions --all-extras > "$venv/lowest.txt"
        install --no-deps --requirement "$venv/lowest.txt" --editable .
        ;;
    lowest-lab)
        lowest_versions --extra lab > "$venv/lab.txt"
        lowest_versions --all-extras --override "$venv/lab.txt" > "$venv/lowest.txt"
        install --no-deps --requirement "$venv/lowest.txt" --editable .
        ;;
    *)
        echo "the mode must be lab, locked, newest, lowest or lowest-lab, not $mode" >&2
        exit 2
        ;;
esac
contents > "$venv/.contents"
echo "$mode" > "$ready"
