# Runs Rebound in a workflow of GitHub Actions; docs/ci.md explains it, docs/examples/rebound.yml
# is a workflow to copy. Nothing is uploaded from here.
#
# What a caller hands in reaches the scripts as environment variables, never as text of theirs:
# a value such as $(command) stays a value.
name: Rebound
description: Simulates Valkey failovers and says what does not hold, as JUnit XML, SARIF, annotations and a summary.

inputs:
  command:
    description: "check (regression seeds and expectations) or sweep (one scenario over many seeds)"
    default: check
  scenarios:
    description: "check: the folder with the scenarios and regressions.json"
    default: scenarios
  seeds-per-scenario:
    description: "check: seeds that each expectation is tried with; empty for Rebound's own choice"
    default: ""
  scenario:
    description: "sweep: the scenario's file"
    default: ""
  seeds:
    description: "sweep: the seeds A..B, from A up to but not including B"
    default: ""
  behaviour:
    description: "sweep: whose rules nodes follow; empty for the scenario's own choice"
    default: ""
  max-time:
    description: "sweep: stop after so much time, such as 10m; empty for no limit"
    default: ""
  jobs:
    description: "Threads; empty for as many as the machine has"
    default: ""
  binary:
    description: "A built rebound: a path from the workspace, or a name that PATH knows; empty to build it with cargo"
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
  summary:
    description: "Whether to add to the step's summary: true or false"
    default: "true"
  annotations:
    description: "Whether to annotate what is not in order: true or false"
    default: "true"

outputs:
  exit-code:
    description: "Rebound's exit code; the step fails if it is not 0"
    value: ${{ steps.run.outputs.exit-code }}

runs:
  using: composite
  steps:
    - name: Build Rebound
      if: ${{ inputs.binary == '' }}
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
        BEHAVIOUR: ${{ inputs.behaviour }}
        MAX_TIME: ${{ inputs.max-time }}
        JOBS: ${{ inputs.jobs }}
        BINARY: ${{ inputs.binary }}
        JUNIT: ${{ inputs.junit }}
        SARIF: ${{ inputs.sarif }}
        SUMMARY: ${{ inputs.summary }}
        ANNOTATIONS: ${{ inputs.annotations }}
      run: |
        set -u
        arguments=()
        option() { # NAME VALUE
            if [ -n "$2" ]; then arguments+=("$1=$2"); fi
        }
        switch() { # INPUT VALUE ARGUMENT
            case $2 in
            true) arguments+=("$3") ;;
            false) ;;
            *)
                echo "::error title=Rebound::The input $1 is neither true nor false."
                exit 2
                ;;
            esac
        }
        case $BINARY in
        "") BINARY=$GITHUB_ACTION_PATH/target/release/rebound ;;
        /*) ;;
        */*) BINARY=$GITHUB_WORKSPACE/$BINARY ;;
        esac
        for file in "$JUNIT" "$SARIF"; do
            if [ -n "$file" ]; then mkdir -p -- "$(dirname -- "$file")"; fi
        done
        option --junit "$JUNIT"
        option --sarif "$SARIF"
        option --jobs "$JOBS"
        switch summary "$SUMMARY" "--summary=$GITHUB_STEP_SUMMARY"
        switch annotations "$ANNOTATIONS" --annotations
        case $COMMAND in
        check)
            option --scenarios "$SCENARIOS"
            option --seeds-per-scenario "$SEEDS_PER_SCENARIO"
            ;;
        sweep)
            option --seeds "$SEEDS"
            option --behaviour "$BEHAVIOUR"
            option --max-time "$MAX_TIME"
            # A scenario whose name begins with a dash is no option.
            arguments+=(-- "$SCENARIO")
            ;;
        *)
            echo "::error title=Rebound::The input command is neither check nor sweep."
            exit 2
            ;;
        esac
        code=0
        "$BINARY" "$COMMAND" "${arguments[@]}" || code=$?
        echo "exit-code=$code" >> "$GITHUB_OUTPUT"
        exit "$code"
