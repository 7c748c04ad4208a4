name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.lane }}
    strategy:
      fail-fast: false
      matrix:
        lane: [quick, deterministic, real-time]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # Debian 12 as root, with git, make and the Python of .python-version.
      image: python:3.14-bookworm
      # --init      tests kill processes whose children must then be reaped
      # --shm-size  Chromium needs more shared memory than 64 MB
      # --sysctl    some tests listen on ::1
      # --cap-add   one test makes its own network with `unshare --net`, and gives it addresses
      options: >-
        --init
        --shm-size=1g
        --sysctl=net.ipv6.conf.all.disable_ipv6=0
        --cap-add=SYS_ADMIN
        --cap-add=NET_ADMIN
    env:
      LANG: C.UTF-8
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # a test builds the latest release from its commit
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version-file: tests/interop/go/go.mod
          cache: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven
        run: |
          name=apache-maven-3.10.3
          curl -fsSL "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/3.10.3/$name-bin.tar.gz" | tar -xzC /opt
          echo "/opt/$name/bin" >> "$GITHUB_PATH"
      - name: Let git read the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run ${{ matrix.lane }}
