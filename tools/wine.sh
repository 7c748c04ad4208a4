#!/usr/bin/env bash
# tools/wine.sh DIRECTORY [PYTEST'S OPTIONS]: runs the portable tests with Windows's Python under
# Wine, and then reads the files of that broker on Linux. See docs/platforms.md.
#
# The first run installs Python, the packages and a Wine prefix into DIRECTORY (about 2 GB). The
# Korean locale makes cp949 the encoding of pipes and files, so a missing `encoding=` shows.
set -euo pipefail
bin=${BIN:-.venv/bin}
mkdir -p "$1"
place=$(cd "$1" && pwd)
shift

need() {
    command -v "$1" > /dev/null || { echo "make test-wine needs $1: $2" >&2; exit 1; }
}

windows() {
    # Windows's Python cannot use a Linux terminal or file as a standard stream, so it gets pipes.
    true | LOCPATH=$place/loc LC_ALL=ko_KR.UTF-8 WINEPREFIX=$place/prefix WINEDEBUG=-all \
        WINEDLLOVERRIDES='mscoree,mshtml=' WINEPATH=Z:$place/py/Library/bin PYTHONPATH=Z:$PWD \
        wine "$@" 2>&1 | cat
}

need wine "on Debian and Ubuntu, run apt-get install wine wine64 locales"
if [[ ! -e $place/py/python.exe ]]; then
    need micromamba "it installs Windows's Python from conda-forge"
    echo "installing Windows's Python into $place"
    micromamba create --yes --quiet --prefix "$place/py" --platform win-64 \
        --override-channels --channel conda-forge python=3.14
fi
if [[ ! $place/.packages -nt requirements.lock || ! $place/.packages -nt pyproject.toml \
    || ! $place/.packages -nt $0 ]]; then
    echo "installing the packages for Windows"
    grep '^[a-z]' requirements.lock | sed 's/ *\\$//' | grep -v ^cramjam > "$place/pins.txt"
    # Later versions of cramjam need bcryptprimitives.dll, which Wine 8 lacks.
    echo cramjam==2.8.3 > "$place/overrides.txt"
    "$bin/uv" pip install --quiet --python "$bin/python" --target "$place/py/Lib/site-packages" \
        --only-binary :all: --python-platform x86_64-pc-windows-msvc --python-version 3.14 \
        --constraint "$place/pins.txt" --requirement pyproject.toml --extra lab --extra metrics \
        --override "$place/overrides.txt" pytest pytest-timeout hypothesis
    touch "$place/.packages"
fi
# Wine 8 aborts when `platform` asks WMI for the version. Without the module, it asks elsewhere.
echo 'import sys; sys.modules["_wmi"] = None' > "$place/py/Lib/site-packages/no-wmi.pth"
if [[ ! -e $place/loc/ko_KR.UTF-8/LC_CTYPE ]]; then
    mkdir -p "$place/loc"
    localedef -i ko_KR -f UTF-8 "$place/loc/ko_KR.UTF-8" || {
        echo "make test-wine needs the Korean locale's source: apt-get install locales" >&2
        exit 1
    }
fi
if [[ ! -e $place/prefix/system.reg ]]; then
    windows wineboot -i
    windows winecfg -v win10
fi

kept=$(mktemp -d)
trap 'rm -rf "$kept"' EXIT
echo "Windows's Python:"
MINIKAFKA_TEST_DATA=Z:$kept windows "$place/py/python.exe" -m pytest -p no:cacheprovider \
    -o addopts=--import-mode=importlib tests/platforms tests/release/test_chapter_programs.py "$@"
if [[ -n $(ls "$kept") ]]; then
    echo "Linux, with the files of that broker:"
    MINIKAFKA_TEST_DATA=$kept "$bin/python" -m pytest -q tests/platforms -k test_a_broker_reads
fi
