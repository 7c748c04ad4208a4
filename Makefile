# make lab         install what the course needs, and open its contents page in JupyterLab
# make test        linters, types, the fast tests, one real client, four notebooks (also: make check)
# make test-all    that, and the slow tests of CI: real clients, browsers and Apache Kafka where they
#                  are present, and every notebook; of a large matrix, only a sample.
#                  `make test-slow` runs its two slow lanes side by side, and
#                  `make test-deterministic` and `make test-real-time` run one of them
# make test-release  every test that CI leaves out, with fixed seeds; PART=engine runs one of the
#                  parts in tools/parts.py
# make hunt        the seeded searches with new seeds: make hunt MINUTES=30 (tools/searches.py)
# make setup       the virtual environment in .venv (Python 3.14 or newer, no root), with the
#                  versions of requirements.lock; NEWEST=1 takes the newest of everything
# make format      format the widgets' JavaScript (needs npm)
# make notebooks   execute the notebooks again, keep their outputs, and correct their minutes;
#                  ARGS="04 from_scratch/7" builds only those that begin so
# make site        the course, whose cells run in the browser, and the manual, in build/site
# make figures     draw figures/*.svg again
# make fidelity    FIDELITY.md: what is as in Kafka, what is simpler, which tests show it
# make configs     CONFIGS.md: every config with its default
# make size        code lines per folder and per part, without comments and docstrings
# make bench       this broker beside Apache Kafka on this machine; ARGS=--help lists the others
# make chaos       random faults in a simulated cluster, to find the engine's bugs (tests/chaos)
# make fuzz        malformed requests, likewise
# make sim         one simulated scenario: make sim SCENARIO=name SEED=7
#
# make lock        write requirements.lock and its part for the course, requirements-lab.lock, with
#                  today's newest versions; ARGS=--no-upgrade keeps the versions that still fit
# make newest      which package's newest version breaks which tests
# make test-lowest the course with the lowest versions that the lab extra allows, and then test-all
#                  with the lowest that all extras allow together
# make test-3.15   test-all with another Python (tested up to 3.15)
# make test-wine   chapters, broker, cluster and fixture with Windows's Python under Wine
#
# ARGS="…" is handed to the command behind the target: make lab ARGS=--no-browser,
# make test-all ARGS="-k interop". The lanes are chosen with -m, so select tests with -k or by path.

SHELL := bash
VENV := .venv
BIN := $(VENV)/bin
VERSIONS := $(if $(NEWEST),newest)
MODULE := PYTHONPATH=tools $(BIN)/python -m
SEED ?= 7
MINUTES ?= 30

# uv compiles no bytecode, so Python must be allowed to store it at the first import.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: setup ready lock lab check test test-deterministic test-real-time test-slow test-all \
	test-release hunt \
	newest test-lowest notebooks site figures fidelity size configs format bench chaos fuzz sim apache-kafka test-wine

setup:
	@tools/setup.sh $(VENV) $(or $(VERSIONS),locked)

# What the other targets need: the environment as `make setup` left it, brought up to date.
# Compiled here, because where bytecode may not be written every start would pay for it.
ready:
	@tools/setup.sh $(VENV) $(VERSIONS) >&2
	@$(BIN)/python -m compileall -q minikafka

# Each file serves every Python and every system, and has the hash of each package.
LOCK := $(BIN)/uv pip compile pyproject.toml --group build --universal --python-version 3.14 \
	--generate-hashes --no-annotate --custom-compile-command "make lock" --quiet

lock: setup
	$(LOCK) --all-extras --upgrade --output-file requirements.lock $(ARGS)
	$(LOCK) --extra lab --constraint requirements.lock --output-file requirements-lab.lock

newest: setup
	$(BIN)/python tools/newest.py $(ARGS)

# What uses the lab extra's packages. Many other tests need newer clients than the course does.
COURSE_TESTS := notebooks tests/viz/widgets/test_lifetime.py tests/lab/course/helpers/test_live_chart.py \
	tests/lab/course/test_notebook_copies.py tests/simulator/programs/scripts/test_versions.py

test-lowest: setup
	$(MAKE) test-all VENV=build/lowest-lab VERSIONS=lowest-lab TESTS="$(COURSE_TESTS)"
	$(MAKE) test-all VENV=build/lowest VERSIONS=lowest

test-3.%:
	$(MAKE) test-all VENV=build/python3.$* PYTHON=python3.$*

test-wine: ready
	tools/wine.sh $(or $(WINE_DIR),build/wine) $(ARGS)

lab:
	@tools/setup.sh $(VENV) $(or $(VERSIONS),lab)
	@$(BIN)/minikafka lab $(ARGS)

# Linter and type checker are tests too (tests/project/test_conventions.py), so one summary says it all.
# Cells of one notebook share a kernel, so a file must stay with one worker. The files run in
# their order, so that the servers of a folder end with it.
PYTEST := $(BIN)/pytest --nbval --dist loadfile --no-loadscope-reorder

# conftest.py says which test is in which lane.
QUICK := $(PYTEST) -n auto --maxprocesses 8 -m 'not slow'
SUITE := not release
DETERMINISTIC := $(PYTEST) -n logical -m 'slow and not real_time and $(SUITE)'
# These tests mostly wait. With more workers than this on two cores, a server can miss its timeouts.
REAL_TIME := $(PYTEST) -n 3 -m 'real_time and $(SUITE)'

test: ready
	$(QUICK) -q $(ARGS)

check: test

test-deterministic: ready
	$(DETERMINISTIC) -q $(ARGS)

test-real-time: ready
	$(REAL_TIME) -q $(ARGS)

# The deterministic lane has a lower priority, so it computes while the other one waits.
# pytest exits with 5 if a lane has no test, which is an error only if that holds for both.
test-slow: ready
	@log=$$(mktemp); trap 'rm $$log' EXIT; trap 'kill $$!; exit 130' INT TERM; \
	nice $(DETERMINISTIC) -q $(ARGS) >$$log 2>&1 & \
	$(REAL_TIME) -q $(ARGS); codes=$$?; \
	wait $$!; codes+=$$?; \
	cat $$log; \
	[[ $$codes == [05][05] && $$codes != 55 ]]

# Each lane runs even if another has failed. pytest exits with 5 if ARGS selects none of a lane's
# tests, which is an error only if that holds for all three.
test-all: ready
	@trap 'exit 130' INT; \
	$(QUICK) $(TESTS) $(ARGS); codes=$$?; \
	$(DETERMINISTIC) $(TESTS) $(ARGS); codes+=$$?; \
	$(REAL_TIME) $(TESTS) $(ARGS); codes+=$$?; \
	[[ $$codes == [05][05][05] && $$codes != 555 ]]

# Each part runs even if another has failed. A skipped test fails. A long test needs the longer
# timeout while it has the lower priority.
test-release: export MINIKAFKA_NO_SKIP := 1
test-release: export ARGS := $(ARGS)
test-release: ready
	@trap 'exit 130' INT; summary=; \
	for part in $(or $(PART),$$($(MODULE) parts)); do \
		SECONDS=0; result=passed; \
		$(MAKE) --no-print-directory test-slow SUITE=release ARGS="--part $$part --timeout=2400 $$ARGS" || result=FAILED; \
		summary+="$$part: $$result in $$((SECONDS / 60)) min $$((SECONDS % 60)) s"$$'\n'; \
	done; \
	printf '\n%s' "$$summary"; \
	[[ $$summary != *FAILED* ]]

hunt: ready
	$(BIN)/pytest -v --hunt $(MINUTES) $(ARGS)

format:
	npm ci --prefix tools/javascript --ignore-scripts --no-audit --no-fund
	tools/javascript/node_modules/.bin/prettier --log-level warn --write '{minikafka/viz,tools/drawings}/**/*.js'

notebooks: ready
	$(BIN)/python tools/notebooks.py $(ARGS)

site: ready
	$(BIN)/python tools/website.py $(ARGS)

figures: ready
	$(BIN)/python tools/figures.py $(ARGS)

fidelity: ready
	$(BIN)/python tools/fidelity.py

configs: ready
	$(BIN)/python tools/configs.py

size: ready
	@$(BIN)/python tools/size.py $(ARGS)

bench: ready
	@$(MODULE) bench $(or $(ARGS),broker)

chaos fuzz: ready
	@$(MODULE) tests.chaos.$@_command $(ARGS)

sim: ready
	$(BIN)/minikafka sim $(if $(SCENARIO),$(SCENARIO) --seed $(SEED),--list) $(ARGS)

# Apache Kafka's published jars, into a cache, for the tests and the benchmark.
apache-kafka: ready
	$(MODULE) bench.servers
