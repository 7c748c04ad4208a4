#!/usr/bin/env bash
# tools/setup.sh VENV [MODE]: a virtual environment with minikafka and what the notebooks and the
# tests need. Needs Python 3.11 or newer and the package index; no root.
#
#   locked       the versions in requirements.lock, which are known to work together
#   lab          only those of them that the course needs (requirements-lab.lock)
#   newest       the newest version of every package
#   lowest       the lowest versions that pyproject.toml allows for all extras together
#   lowest-lab   the same, but the `lab` extra keeps its own bounds where the tests ask for more
#
# An environment that has the tests' packages keeps its mode, if MODE is `lab` or is missing. The
# mode is stored in VENV/.ready. Setup is skipped while that file is newer than its inputs.
set -euo pipefail
venv=$1
ready=$venv/.ready
is=$(cat "$ready" 2>/dev/null || true)
mode=${2:-locked}
if [[ ${2:-lab} == lab && ${is:-lab} != lab ]]; then
    mode=$is
fi

# The installed metadata holds a copy of the version, which `minikafka --version` prints.
if [[ $is == "$mode" && $ready -nt pyproject.toml && $ready -nt requirements.lock \
    && $ready -nt requirements-lab.lock && $ready -nt tools/setup.sh \
    && $ready -nt minikafka/version.py ]]; then
    exit
fi

new_enough='import sys; sys.exit(sys.version_info < (3, 11))'

find_python() {
    local name
    for name in ${PYTHON:-python3.11 python3.12 python3.13 python3.14 python3.15 python3 python}; do
        # Run the interpreter to check it, because a version manager's shim may be broken.
        if "$name" -c "$new_enough" 2>/dev/null; then
            echo "$name"
            return
        fi
    done
    if [[ -n ${PYTHON:-} ]]; then
        echo "PYTHON=$PYTHON does not run, or is older than Python 3.11" >&2
    else
        echo "minikafka needs Python 3.11 or newer; none was found." \
             "Install one, or give its path: make setup PYTHON=/path/to/python3.11" >&2
    fi
    return 1
}

if ! "$venv/bin/python" -c "$new_enough" 2>/dev/null; then
    python=$(find_python)
    echo "creating $venv with $("$python" --version)"
    if ! "$python" -c 'import sys; sys.exit(sys.version_info.minor > 15)'; then
        echo "minikafka is tested up to 3.15. With this newer Python, some packages may need a" \
             "compiler. To choose another, remove $venv and run: make setup PYTHON=python3.15" >&2
    fi
    rm -rf "$venv"
    # After an error or Ctrl-C, the next run must not take a half-made environment for a whole one.
    trap 'rm -rf "$venv"' EXIT
    "$python" -m venv "$venv" || {
        echo "$python cannot create virtual environments;" \
             "on Debian and Ubuntu, install python3-venv" >&2
        exit 1
    }
    trap - EXIT
fi

pip() {
    "$venv/bin/python" -m pip --disable-pip-version-check "$@"
}

uv_pip() {
    "$venv/bin/uv" pip "$@" --python "$venv/bin/python"
}

# uv does not read pip's settings, so it would ignore a company's index or proxy.
is_configured_for_pip_alone() {
    local settings
    settings=$(pip config list)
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
elif ! get_uv; then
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
echo "$mode" > "$ready"
