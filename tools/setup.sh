#!/usr/bin/env bash
# tools/setup.sh VENV [locked|newest|lowest]: a virtual environment with minikafka and everything
# that the notebooks and the tests need. Needs Python 3.11 or newer and the package index; no root.
#
#   locked   the versions in requirements.lock, which are known to work together
#   newest   the newest version of every package
#   lowest   the lowest versions that pyproject.toml allows (needs `uv` from the .venv of `make setup`)
#
# Without the second argument, an existing environment keeps its mode and a new one is locked. The
# mode is stored in VENV/.ready. Setup is skipped while that file is newer than its inputs.
set -euo pipefail
venv=$1
ready=$venv/.ready
is=$(cat "$ready" 2>/dev/null || true)
versions=${2:-${is:-locked}}

# The installed metadata holds a copy of the version, which `minikafka --version` prints.
if [[ $is == "$versions" && $ready -nt pyproject.toml && $ready -nt requirements.lock \
    && $ready -nt tools/setup.sh && $ready -nt minikafka/version.py ]]; then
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
    "$python" -m venv "$venv" || {
        echo "$python cannot create virtual environments;" \
             "on Debian and Ubuntu, install python3-venv" >&2
        exit 1
    }
fi

install() {
    "$venv/bin/python" -m pip install --quiet --disable-pip-version-check "$@"
}

rm -f "$ready"
echo "installing minikafka with its lab and test packages ($versions versions) into $venv" \
     "(a few minutes)"
case $versions in
    locked)
        # The lock file is complete. --no-deps keeps out the packages that pyproject.toml excludes.
        install --no-deps --require-hashes --requirement requirements.lock
        # The build backend is already installed, so no other version of it is fetched here.
        install --no-deps --no-build-isolation --editable .
        ;;
    newest)
        install --upgrade --upgrade-strategy eager --editable '.[lab,test]'
        ;;
    lowest)
        .venv/bin/uv pip compile pyproject.toml --all-extras --resolution lowest-direct --quiet \
            --python "$venv/bin/python" --output-file "$venv/lowest.txt"
        install --requirement "$venv/lowest.txt" --editable .
        ;;
    *)
        echo "versions must be locked, newest or lowest, not $versions" >&2
        exit 2
        ;;
esac
echo "$versions" > "$ready"
