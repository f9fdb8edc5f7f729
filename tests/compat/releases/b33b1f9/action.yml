# Runs Rebound in a workflow of GitHub Actions; docs/results.md#write-reports explains it,
# docs/examples/rebound.yml is a workflow to copy. Nothing is uploaded from here.
#
# What a caller hands in reaches the scripts as environment variables, never as text of theirs:
# a value such as $(command) stays a value.
name: Rebound
description: Simulates Valkey failovers and says what does not hold, as JUnit XML, SARIF, a page, annotations and a summary.

branding:
  icon: repeat
  color: blue

inputs:
  command:
    description: "test (a program in many failovers), check (regression seeds and expectations), sweep (one scenario over many seeds), compare (the failover benchmark of two builds) or audit (a search for regressions of a build)"
    default: check
  scenarios:
    description: "check: the folder with the scenarios and regressions.json"
    default: scenarios
  seeds-per-scenario:
    description: "check: seeds that each expectation is tried with; empty for Rebound's own choice"
    default: ""
  scenario:
    description: "sweep: the scenario's file; audit: a scenario to search instead of all setups; test: a drill"
    default: ""
  seeds:
    description: "sweep, compare, audit: the seeds A..B, from A up to but not including B; empty for Rebound's own choice"
    default: ""
  server-version:
    description: "test, sweep: the version to simulate, in quotes because YAML reads 9.0 as a number; empty for the scenario's own choice"
    default: ""
  server:
    description: "A valkey-server or redis-server to run in virtual time; empty for the model, which an audit cannot use"
    default: ""
  program:
    description: "test, check, sweep: a command to run in virtual time in place of the scenario's clients"
    default: ""
  programs:
    description: "check, sweep: GROUP=COMMAND for each client group that a program replaces, one per line; test: NAME=COMMAND"
    default: ""
  mode:
    description: "test: standalone, dns, sentinel or cluster"
    default: ""
  fail-on:
    description: "check, sweep: the owners whose findings fail the step, such as client or client,servers; empty for all"
    default: ""
  accept:
    description: "test: the failures that do not fail the step, as FAILOVER or FAILOVER:CHECK, one per line"
    default: ""
  since:
    description: "test, sweep: earlier JSON results, oldest first and one per line; only what is new or worse then fails the step"
    default: ""
  exit-zero-on-findings:
    description: "test, sweep: all to fail on no finding, unless since shows that one is new or worse"
    default: ""
  options:
    description: "Further options, one per line and without quotes, such as --env=TOKEN or --start-script=./start.sh"
    default: ""
  baseline:
    description: "compare, audit: the build to compare the server with; empty for an audit that reports only broken guarantees"
    default: ""
  max-regression:
    description: "compare: fail if a failover is slower by more than this, such as 1s, or newly loses writes, bounces or fails to recover"
    default: ""
  diff:
    description: "compare, audit: the patch as a unified diff, to report which of its lines were reached"
    default: ""
  suite:
    description: "audit: a test suite to run on both builds first, such as ./runtest --single unit/expire"
    default: ""
  max-time:
    description: "test, sweep, compare, audit: stop after so much time, such as 10m; empty for the default of the command"
    default: ""
  jobs:
    description: "Threads; empty for as many as the machine has"
    default: ""
  binary:
    description: "A built rebound: a path from the workspace, or a name that PATH knows; empty to build it with cargo"
    default: ""
  archive:
    description: "A release's archive to use instead of building: a path from the workspace or a URL, with its .sha256 file beside it"
    default: ""
  working-directory:
    description: "The folder to run in, from the workspace; paths above and below are seen from there"
    default: "."
  junit:
    description: "Where to write JUnit XML; empty for nowhere"
    default: rebound-junit.xml
  sarif:
    description: "Where to write SARIF; empty for nowhere"
    default: rebound.sarif
  html:
    description: "Where to write the results as a page; empty for nowhere"
    default: rebound.html
  summary:
    description: "Whether to add to the step's summary: true or false"
    default: "true"
  annotations:
    description: "Whether to annotate what is not in order: true or false"
    default: "true"

outputs:
  exit-code:
    description: "Rebound's exit code; the step fails if it is not 0"
    value: ${{ steps.run.outputs.exit-code || steps.unpack.outputs.exit-code || steps.inputs.outputs.exit-code }}

runs:
  using: composite
  steps:
    # Before anything is built, which takes minutes.
    - name: Look at the inputs
      id: inputs
      shell: bash
      env:
        COMMAND: ${{ inputs.command }}
        SCENARIO: ${{ inputs.scenario }}
        SEEDS: ${{ inputs.seeds }}
        SERVER: ${{ inputs.server }}
        PROGRAM: ${{ inputs.program }}
        PROGRAMS: ${{ inputs.programs }}
        BASELINE: ${{ inputs.baseline }}
        DIFF: ${{ inputs.diff }}
        SUITE: ${{ inputs.suite }}
        SERVER_VERSION: ${{ inputs.server-version }}
        MAX_REGRESSION: ${{ inputs.max-regression }}
        MAX_TIME: ${{ inputs.max-time }}
        MODE: ${{ inputs.mode }}
        FAIL_ON: ${{ inputs.fail-on }}
        ACCEPT: ${{ inputs.accept }}
        SINCE: ${{ inputs.since }}
        EXIT_ZERO_ON_FINDINGS: ${{ inputs.exit-zero-on-findings }}
        SCENARIOS: ${{ inputs.scenarios }}
        SEEDS_PER_SCENARIO: ${{ inputs.seeds-per-scenario }}
        ARCHIVE: ${{ inputs.archive }}
        BINARY: ${{ inputs.binary }}
        SUMMARY: ${{ inputs.summary }}
        ANNOTATIONS: ${{ inputs.annotations }}
      run: |
        set -u
        refuse() { # MESSAGE
            echo "::error title=Rebound::$1"
            echo "exit-code=2" >> "$GITHUB_OUTPUT"
            exit 2
        }
        # Releases have accepted these inputs, so workflows that pass them must keep working.
        unused() { # INPUT VALUE DEFAULT
            if [ -n "$2" ] && [ "$2" != "$3" ]; then
                echo "::warning title=Rebound::The input $1 has no effect on $COMMAND: remove it."
            fi
        }
        switch() { # INPUT VALUE
            case $2 in
            true | false) ;;
            *) refuse "The input $1 is neither true nor false." ;;
            esac
        }
        switch summary "$SUMMARY"
        switch annotations "$ANNOTATIONS"
        if [ -n "$ARCHIVE" ] && [ -n "$BINARY" ]; then
            refuse "The inputs archive and binary both name a Rebound: remove one."
        fi
        if [ "$COMMAND" != check ] && [ "$COMMAND" != sweep ] && [ -n "$FAIL_ON" ]; then
            refuse "The input fail-on is for check and sweep: remove it."
        fi
        if [ "$COMMAND" != test ] && [ -n "$MODE" ]; then
            refuse "The input mode is for a test: expected command: test."
        fi
        if [ "$COMMAND" != test ] && [ -n "$ACCEPT" ]; then
            refuse "The input accept is for a test: expected command: test."
        fi
        if [ "$COMMAND" != test ] && [ "$COMMAND" != sweep ] && [ -n "$SINCE$EXIT_ZERO_ON_FINDINGS" ]; then
            refuse "The inputs since and exit-zero-on-findings are for test and sweep: remove them."
        fi
        if [ "$COMMAND" != audit ] && [ "$COMMAND" != compare ] && [ -n "$BASELINE$DIFF$SUITE" ]; then
            refuse "The inputs baseline, diff and suite are for an audit: expected command: audit."
        fi
        if [ "$COMMAND" != compare ] && [ -n "$MAX_REGRESSION" ]; then
            refuse "The input max-regression is for the benchmark: expected command: compare."
        fi
        case $COMMAND in
        check)
            if [ -n "$SCENARIO$SEEDS" ]; then
                refuse "The inputs scenario and seeds are for a sweep: expected command: sweep."
            fi
            ;;
        sweep)
            if [ -z "$SCENARIO" ]; then
                refuse "The input scenario is missing: a sweep is of a file, such as scenarios/a.json."
            fi
            ;;
        audit)
            if [ -z "$SERVER" ]; then
                refuse "The input server is missing: an audit is of a build, such as src/valkey-server."
            fi
            if [ -n "$PROGRAM$PROGRAMS" ]; then
                refuse "The inputs program and programs are for test, check and sweep: an audit has its own clients."
            fi
            if [ -n "$SERVER_VERSION" ]; then
                refuse "The input server-version is for a sweep: an audit runs the build in server."
            fi
            if ! xargs true <<< "$SUITE" 2> /dev/null; then
                refuse "The input suite has an open quote: close it on the same line."
            fi
            ;;
        compare)
            if [ -z "$SERVER" ] || [ -z "$BASELINE" ]; then
                refuse "The input server or baseline is missing: the benchmark is of two builds."
            fi
            if [ -n "$SCENARIO$PROGRAM$PROGRAMS$SERVER_VERSION$SUITE" ]; then
                refuse "The benchmark has its own failovers: remove scenario, program, programs, server-version and suite."
            fi
            ;;
        test)
            if [ -z "$PROGRAM$PROGRAMS" ]; then
                refuse "The input program is missing: a test is of a command, such as python3 worker.py."
            fi
            if [ -n "$SEEDS" ]; then
                refuse "The input seeds is for a sweep or an audit: a test takes max-time."
            fi
            ;;
        *) refuse "The input command is not compare, test, check, sweep or audit." ;;
        esac
        if [ "$COMMAND" = check ]; then
            unused server-version "$SERVER_VERSION" ""
            unused max-time "$MAX_TIME" ""
        else
            unused scenarios "$SCENARIOS" scenarios
            unused seeds-per-scenario "$SEEDS_PER_SCENARIO" ""
        fi

    - name: Unpack Rebound
      id: unpack
      if: ${{ inputs.archive != '' }}
      shell: bash
      env:
        ARCHIVE: ${{ inputs.archive }}
      run: |
        set -u
        refuse() { # MESSAGE
            echo "::error title=Rebound::The input archive $1"
            echo "exit-code=2" >> "$GITHUB_OUTPUT"
            exit 2
        }
        folder=$RUNNER_TEMP/rebound-archive
        rm -rf "$folder"
        mkdir -p "$folder"
        for suffix in "" .sha256; do
            case $ARCHIVE in
            *://*) curl --fail --silent --show-error --location --retry 3 --url "$ARCHIVE$suffix" ;;
            *) cat -- "$ARCHIVE$suffix" ;;
            esac > "$folder/archive$suffix" ||
                refuse "cannot be read: expected a .tar.gz file with its .sha256 file beside it."
        done
        cd "$folder"
        # macOS has only the second command.
        found=$(sha256sum archive 2> /dev/null || shasum -a 256 archive)
        if [ "${found%% *}" != "$(head -c 64 archive.sha256)" ]; then
            refuse "does not match its .sha256 file: download both again."
        fi
        if ! tar -xzf archive --strip-components 1 || ! ./rebound --version; then
            refuse "has no rebound that runs here: use the archive for $(uname -sm)."
        fi

    - name: Build Rebound
      if: ${{ inputs.binary == '' && inputs.archive == '' }}
      shell: bash
      run: |
        cargo build --release --locked \
            --manifest-path "$GITHUB_ACTION_PATH/Cargo.toml" --target-dir "$GITHUB_ACTION_PATH/target"

    - name: Run Rebound
      id: run
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        COMMAND: ${{ inputs.command }}
        SCENARIOS: ${{ inputs.scenarios }}
        SEEDS_PER_SCENARIO: ${{ inputs.seeds-per-scenario }}
        SCENARIO: ${{ inputs.scenario }}
        SEEDS: ${{ inputs.seeds }}
        SERVER: ${{ inputs.server }}
        PROGRAM: ${{ inputs.program }}
        PROGRAMS: ${{ inputs.programs }}
        BASELINE: ${{ inputs.baseline }}
        DIFF: ${{ inputs.diff }}
        SUITE: ${{ inputs.suite }}
        SERVER_VERSION: ${{ inputs.server-version }}
        MAX_REGRESSION: ${{ inputs.max-regression }}
        MAX_TIME: ${{ inputs.max-time }}
        MODE: ${{ inputs.mode }}
        FAIL_ON: ${{ inputs.fail-on }}
        ACCEPT: ${{ inputs.accept }}
        SINCE: ${{ inputs.since }}
        EXIT_ZERO_ON_FINDINGS: ${{ inputs.exit-zero-on-findings }}
        OPTIONS: ${{ inputs.options }}
        JOBS: ${{ inputs.jobs }}
        BINARY: ${{ inputs.binary }}
        ARCHIVE: ${{ inputs.archive }}
        JUNIT: ${{ inputs.junit }}
        SARIF: ${{ inputs.sarif }}
        HTML: ${{ inputs.html }}
        SUMMARY: ${{ inputs.summary }}
        ANNOTATIONS: ${{ inputs.annotations }}
      run: |
        set -u
        arguments=()
        option() { # NAME VALUE
            if [ -n "$2" ]; then arguments+=("$1=$2"); fi
        }
        switch() { # VALUE ARGUMENT
            if [ "$1" = true ]; then arguments+=("$2"); fi
        }
        each_line() { # PREFIX LINES
            local line
            while read -r line; do
                if [ -n "$line" ]; then arguments+=("$1$line"); fi
            done <<< "$2"
        }
        if [ -n "$ARCHIVE" ]; then BINARY=$RUNNER_TEMP/rebound-archive/rebound; fi
        case $BINARY in
        "") BINARY=$GITHUB_ACTION_PATH/target/release/rebound ;;
        /*) ;;
        */*) BINARY=$GITHUB_WORKSPACE/$BINARY ;;
        esac
        # A benchmark does not write these formats.
        if [ "$COMMAND" = compare ]; then JUNIT='' SARIF='' ANNOTATIONS=false; fi
        for file in "$JUNIT" "$SARIF" "$HTML"; do
            if [ -n "$file" ]; then mkdir -p -- "$(dirname -- "$file")"; fi
        done
        option --junit "$JUNIT"
        option --sarif "$SARIF"
        option --html "$HTML"
        option --jobs "$JOBS"
        each_line "" "$OPTIONS"
        switch "$SUMMARY" "--summary=$GITHUB_STEP_SUMMARY"
        switch "$ANNOTATIONS" --annotations
        case $COMMAND in
        test)
            option --mode "$MODE"
            each_line --accept= "$ACCEPT"
            each_line --since= "$SINCE"
            option --exit-zero-on-findings "$EXIT_ZERO_ON_FINDINGS"
            option --server "$SERVER"
            option --version "$SERVER_VERSION"
            option --max-time "$MAX_TIME"
            option --program "${PROGRAM:+app=$PROGRAM}"
            each_line --program= "$PROGRAMS"
            if [ -n "$SCENARIO" ]; then arguments+=(-- "$SCENARIO"); fi
            ;;
        check)
            option --scenarios "$SCENARIOS"
            option --fail-on "$FAIL_ON"
            option --server "$SERVER"
            option --seeds-per-scenario "$SEEDS_PER_SCENARIO"
            option --program "${PROGRAM:+clients=$PROGRAM}"
            each_line --program= "$PROGRAMS"
            ;;
        sweep)
            option --seeds "$SEEDS"
            each_line --since= "$SINCE"
            option --exit-zero-on-findings "$EXIT_ZERO_ON_FINDINGS"
            option --version "$SERVER_VERSION"
            option --fail-on "$FAIL_ON"
            option --program "${PROGRAM:+clients=$PROGRAM}"
            each_line --program= "$PROGRAMS"
            option --server "$SERVER"
            option --max-time "$MAX_TIME"
            # The page draws it.
            if [ -n "$HTML" ]; then arguments+=(--detail); fi
            # A scenario whose name begins with a dash is no option.
            arguments+=(-- "$SCENARIO")
            ;;
        compare)
            option --max-regression "$MAX_REGRESSION"
            option --server "$BASELINE"
            option --server "$SERVER"
            option --diff "$DIFF"
            option --seeds "$SEEDS"
            option --max-time "$MAX_TIME"
            ;;
        audit)
            option --server "$SERVER"
            option --baseline "$BASELINE"
            option --diff "$DIFF"
            option --seeds "$SEEDS"
            option --max-time "$MAX_TIME"
            if [ -n "$SUITE" ]; then
                if [[ $SCENARIO == -* ]]; then SCENARIO=./$SCENARIO; fi
                arguments+=(${SCENARIO:+"$SCENARIO"} --)
                # Unlike the shell, xargs follows quotes and expands nothing.
                while IFS= read -r -d '' word; do
                    arguments+=("$word")
                done < <(xargs printf '%s\0' <<< "${SUITE//$'\\\n'/}")
            elif [ -n "$SCENARIO" ]; then
                arguments+=(-- "$SCENARIO")
            fi
            ;;
        esac
        code=0
        "$BINARY" "$COMMAND" "${arguments[@]}" || code=$?
        echo "exit-code=$code" >> "$GITHUB_OUTPUT"
        exit "$code"
