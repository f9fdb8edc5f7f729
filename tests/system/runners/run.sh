#!/usr/bin/env bash
# Tests the adapters for pytest, Node.js, Go, Cargo, Jest, Maven and Gradle, in an empty folder.
#
#     tests/system/runners/run.sh [--smoke] REBOUND SERVER
#
# REBOUND is the program, which then gets the checkout's plugin and engine, or else the folder of
# .ci/dist with its wheel and jar. --smoke runs a few tests of pytest, Go and Maven only.
#
# It leaves the jar in Maven's local repository. Exits with 1 if a test fails, and otherwise with 77
# if a runner is absent.
set -Eeuo pipefail
# No exit code of a runner may pass for that of an absent tool.
trap 'exit 1' ERR

is_smoke=false
if [ "${1:-}" = --smoke ]; then
    is_smoke=true
    shift
fi
usage="usage: tests/system/runners/run.sh [--smoke] REBOUND SERVER"
build=$(realpath "${1:?$usage}")
server=$(realpath "${2:?$usage}")
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
absent=0

# Returns whether a command is there or could be installed, and notes its absence.
has_tool() { # COMMAND PACKAGE
    "$root/.ci/need" "$@" && return
    absent=1
    return 1
}

run_pytest() { # ARGUMENT…
    PYTHONDONTWRITEBYTECODE=1 pytest -q -p no:cacheprovider "$@"
}

# Installs the files of the wheel without maturin, which would compile the program again.
install_from_checkout() {
    local packages
    packages=$(python -c 'import sysconfig; print(sysconfig.get_path("purelib"))')
    cp "$build" "$scratch/venv/bin/rebound"
    cp -r "$root/integrations/python/rebound_valkey" "$packages"
    python -m compileall -q "$packages/rebound_valkey"

    local metadata=$packages/rebound_valkey-0.dist-info
    mkdir "$metadata"
    printf 'Metadata-Version: 2.1\nName: rebound-valkey\nVersion: 0\n' > "$metadata/METADATA"
    sed -n '/^\[project\.entry-points\./,/^$/{s/project\.entry-points\.//; s/"//g; p}' \
        "$root/pyproject.toml" > "$metadata/entry_points.txt"
}

# Two runs of the guide's example must have equal traces.
test_pytest() {
    pytest -q | tee ../output
    pytest -q | tee -a ../output
    [ "$(grep -c '^1 passed' ../output)" -eq 2 ]
    [ "$(grep ', trace ' ../output | sort -u | wc -l)" -eq 1 ]

    local tests=("$root/integrations/python/tests")
    if $is_smoke; then
        tests=(
            "$root/integrations/python/tests/test_marker.py::test_ordinary_tests_keep_their_services_and_fixtures"
            "$root/integrations/python/tests/test_marker.py::test_a_failure_shows_its_diagnosis_and_commands_that_work"
            "$root/integrations/python/tests/test_marker.py::test_a_test_that_proves_nothing_does_not_pass"
            "$root/integrations/python/tests/test_whole_session.py::test_a_limit_fails_its_test"
        )
    fi
    run_pytest -p pytester "${tests[@]}"
}

test_go() {
    has_tool go golang-go || return 0
    run_pytest "$root/tests/system/runners" -k test_go_
}

test_node_and_cargo() {
    if has_tool node nodejs && has_tool npm npm; then
        rebound test --on-request -- node --test --test-concurrency=1
        run_pytest "$root/tests/system/runners" -k "not test_go_"
    fi
}

# Builds the engine from a copy, because .ci/lint may be compiling in integrations/java/target.
build_jar() {
    mkdir -p "$scratch/integrations/java"
    cp -r "$root"/integrations/java/{pom.xml,src} "$scratch/integrations/java"
    cp "$root"/LICENSE-* "$scratch"
    mvn --batch-mode --quiet --file "$scratch/integrations/java/pom.xml" package
}

has_gradle() {
    local conda
    command -v gradle > /dev/null && return
    if conda=$(command -v micromamba || command -v mamba || command -v conda) &&
        "$conda" create --yes --quiet --no-deps --prefix "$scratch/gradle" --channel conda-forge gradle=9; then
        PATH=$PATH:$scratch/gradle/bin
        return
    fi

    echo "!! gradle is absent, and conda could not install it"
    absent=1
    return 1
}

test_junit() {
    { has_tool javac default-jdk-headless && has_tool mvn maven; } || return 0
    local jars=("$build"/rebound-junit-*.jar)
    if [ ! -d "$build" ]; then
        build_jar
        jars=("$scratch"/integrations/java/target/rebound-junit-*.jar)
    fi
    mvn --batch-mode --quiet org.apache.maven.plugins:maven-install-plugin:3.1.4:install-file \
        "-Dfile=${jars[0]}"

    local tests=("$root/integrations/java/tests")
    if $is_smoke; then
        tests=(
            "$root/integrations/java/tests/test_attach.py"
            "$root/integrations/java/tests/test_builds.py::test_maven_reports_each_test_with_its_line_and_coverage"
        )
    elif ! has_gradle; then
        tests+=(-k "not gradle")
    fi
    REBOUND_JAR=${jars[0]} run_pytest "${tests[@]}"
}

python3 -m venv "$scratch/venv"
ln -s "$server" "$scratch/venv/bin/valkey-server"
PATH=$scratch/venv/bin:$PATH
export PIP_DISABLE_PIP_VERSION_CHECK=1
if ! pip install --quiet pytest==9.2.0 valkey==6.2.0 pytest-asyncio==1.5.0 pytest-cov==7.1.0 \
    pytest-socket==0.8.1 pytest-timeout==2.4.0 pytest-xdist==3.9.0; then
    echo "!! pytest and its plugins could not be installed"
    exit 77
fi
if [ -d "$build" ]; then
    pip install --quiet "$build"/*.whl
else
    install_from_checkout
fi
cp -r "$root/docs/examples/on-request" "$scratch/work"
cd "$scratch/work"

test_pytest
test_go
if ! $is_smoke; then
    test_node_and_cargo
fi
test_junit
[ "$absent" -eq 0 ] || exit 77
