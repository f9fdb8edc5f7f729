# shellcheck shell=bash
# The step runner of .ci/run, the gates and .ci/distribution. A step called NAME is the function step_NAME.

cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
mkdir -p "$target"
scratch=$(mktemp -d)
# Each lane is a string of steps, which run in order. The lanes run at the same time, because many
# steps use one core or wait for real time.
lanes=()
# Steps that run only when they are named, at the end of the first lane.
optional_steps=()
# The steps that run in real time or have real-time limits, such as the limit for a server that
# hangs. The others yield the processors to them.
priority_steps=()
# A step appends the checks that it could not run. With CI set, any entry fails the step.
skipped=()
# If set, the run fails when a file changes meanwhile, and its last line names the commit.
checks_one_tree=
first_tree=
commit=
# The steps of this invocation. Each writes its result to $results/NAME.
selected=()
# The number of steps that the command line names.
named=0
results=$scratch/results
mkdir "$results"

# Each crate is compiled once, so incremental state would only cost time and disk space.
if [ -n "${CI:-}" ]; then
    export CARGO_INCREMENTAL=0
fi

finish() {
    local code=$? name seconds result absent has_changed="" notes="" failed=() stopped=()
    [ "${#selected[@]}" -gt 0 ] || stopped=(setup)
    echo
    for name in "${selected[@]}"; do
        # A killed script can exit with code 0, so success requires a result of every step.
        if ! read -r seconds result 2> /dev/null < "$results/$name"; then
            stopped+=("$name")
        else
            printf '%-19s %6s s  %s\n' "$name" "$seconds" "$result"
            [[ $result == passed || $result == skipped* ]] || failed+=("$name")
        fi
    done

    touch "$results/skipped"
    absent=$(join_lines "$results/skipped")
    [ -z "$first_tree" ] || [ "$(tree_hash)" = "$first_tree" ] || has_changed=true
    rm -rf "$scratch" || true

    notes+=${has_changed:+; THE FILES CHANGED MEANWHILE}
    [ "$named" -eq 0 ] || notes+="; ONLY: ${selected[*]}"

    local span="$SECONDS s${commit:+ on $commit}"
    if [ "${#stopped[@]}" -gt 0 ]; then
        echo "ci: FAILED, stopped after $span, with $(free_disk) of disk free${failed[*]:+; failed: ${failed[*]}}; unfinished: ${stopped[*]}"
        exit $((code == 0 ? 1 : code))
    elif [ "${#failed[@]}" -gt 0 ]; then
        echo "ci: FAILED after $span in: ${failed[*]}${absent:+; NOT CHECKED: $absent}$notes"
        exit 1
    elif [ -n "$has_changed" ]; then
        echo "ci: FAILED after $span, because the steps did not check one tree$notes"
        exit 1
    elif [ -n "$absent" ]; then
        echo "ci: PASSED in $span, BUT NOT CHECKED, because they are absent: $absent$notes"
    else
        echo "ci: PASSED in $span$notes"
    fi
}
trap finish EXIT
# Cargo and Rebound catch an interrupt and exit, after which Bash would go on to the next step.
trap 'exit 130' INT

# Prints the distinct lines of a file, with commas between them.
join_lines() { # FILE
    awk '!seen[$0]++ { printf "%s%s", separator, $0; separator = ", " }' "$1"
}

free_disk() {
    df -Ph . | awk 'NR == 2 { print $4 }'
}

# Prints the hash of the working tree, with its uncommitted changes and untracked files.
tree_hash() {
    local -x GIT_INDEX_FILE=$scratch/index
    git read-tree HEAD && git add --all && git write-tree
}

# Runs the named steps, or else those in `lanes`. A failure does not stop later steps.
# Do not call this in a condition, which would disable `set -e` in every step.
run_steps() { # [STEP…]
    local name lane chosen known=() busy=() logs=""
    named=$#
    [ $# -eq 0 ] || lanes[0]+=" ${optional_steps[*]}"
    for lane in "${lanes[@]}"; do
        chosen=""
        for name in $lane; do
            known+=("$name")
            [[ $# -gt 0 && " $* " != *" $name "* ]] || chosen+=" $name"
        done
        [ -z "$chosen" ] || busy+=("$chosen")
    done
    for name in "$@"; do
        if [[ " ${known[*]} " != *" $name "* ]]; then
            echo "unknown step \"$name\"; the steps are: ${known[*]}" >&2
            exit 2
        fi
    done
    rustc --version
    # Fails if Cargo.lock is out of date.
    cargo fetch --locked
    if [ -n "$checks_one_tree" ]; then
        first_tree=$(tree_hash)
        commit=$(git rev-parse --short=7 HEAD)
        [ -z "$(git status --porcelain)" ] || commit+=" with changes"
    fi
    read -ra selected <<< "${busy[*]}"
    if [ "${#busy[@]}" -gt 1 ]; then
        logs=$target/step-logs/${0##*/}
        mkdir -p "$logs"
        echo "The output of a step is printed when the step ends. Until then, it is in $logs."
    fi
    run_lanes "${busy[@]}" 3>&1
}

# A pipeline runs the lanes, because background jobs would ignore an interrupt.
run_lanes() { # LANE…
    [ $# -eq 0 ] || run_lane "$1" < /dev/null >&3 3>&- | run_lanes "${@:2}"
}

run_lane() { # LANE
    local name
    trap 'exit 130' INT
    for name in $1; do
        run_step "$name"
    done
}

# Runs one part of a long step, under a heading.
part() { # NAME COMMAND…
    echo "-- $1 ($SECONDS s so far)"
    "${@:2}"
}

# Runs one step in a subshell, which ends at the step's first failing command.
run_step() { # NAME
    local code result=passed started=$SECONDS scratch=$scratch/step-$1
    # This is not local, because `set -e` leaves the function before the trap runs.
    skipped_file=$results/$1.skipped
    mkdir "$scratch"
    : > "$skipped_file"
    printf '\n== %s (%s s so far, %s of disk free)\n' "$1" "$SECONDS" "$(free_disk)"
    # Bash ignores `set -e` on the left of `||`, even in a subshell that sets it again.
    set +e
    (
        set -e
        [[ -z $logs || " ${priority_steps[*]} " == *" $1 "* ]] || renice -n 10 -p "$BASHPID" > /dev/null || true
        [ -z "$logs" ] || exec > "$logs/$1" 2>&1
        trap 'exit 130' INT
        trap 'end_step "$skipped_file"' EXIT
        "step_$1"
    )
    code=$?
    set -e
    [ -z "$logs" ] || printf '\n== output of %s\n' "$1" | cat - "$logs/$1"
    cat "$skipped_file" >> "$results/skipped"
    if [ "$code" -ne 0 ]; then
        result="FAILED with exit code $code"
    elif [[ -n ${CI:-} && -s $skipped_file ]]; then
        result="FAILED by skipping a check with CI set"
    elif [ -s "$skipped_file" ]; then
        result="skipped: $(join_lines "$skipped_file")"
    fi
    echo "== $1 $result after $((SECONDS - started)) s"
    echo "$((SECONDS - started)) $result" > "$results/$1"
}

# Saves what a step has skipped, and prints its processor time, which other lanes hardly change.
end_step() { # FILE
    [ "${#skipped[@]}" -eq 0 ] || printf '%s\n' "${skipped[@]}" > "$1"
    times > "$1.times"
    echo "User and system time: $(tail -n 1 "$1.times")"
}

# Runs a command that exits with 77 if it cannot get a tool, as Automake's tests do. The last line
# then names the check. Code 3 is a failure: it is Rebound's "inconclusive" and pytest's internal error.
if_available() { # CHECK COMMAND…
    local code=0
    "${@:2}" || code=$?
    case $code in
    0) ;;
    77) skipped+=("$1") ;;
    *) exit "$code" ;;
    esac
}

# Runs a script of .ci/lint-exempt for `if_available`. Those report an absent tool with code 3 and a
# line that begins with "!! ". Without that line, the code is that of a command that has failed.
exempt_script() { # COMMAND…
    local code=0
    "$@" 2>&1 | tee "$scratch/script.log" || code=$?
    if [ "$code" -eq 3 ] && grep -q '^!! ' "$scratch/script.log"; then
        return 77
    fi
    return "$code"
}

# Runs a Cargo subcommand of a toolchain component. With CI set, an absent component is installed or
# fails the step. Otherwise the last line names it.
cargo_component() { # COMPONENT SUBCOMMAND [ARGUMENT…]
    local toolchain=$target/tools/rust
    if cargo "$2" --version; then
        cargo "${@:2}"
    elif [ -z "${CI:-}" ]; then
        echo "!! cargo $2 is absent (rustup component add $1)"
        skipped+=("cargo $2")
    elif rustup component add "$1"; then
        cargo "${@:2}"
    elif [ -x "$toolchain/bin/cargo-$2" ] || install_toolchain "$toolchain"; then
        # Cargo could prefer rustup's proxy of the absent component to the program in PATH.
        PATH=$toolchain/bin:$PATH "cargo-$2" "${@:2}"
    else
        echo "!! cargo $2 is absent, and neither rustup nor conda could install it"
        return 1
    fi
}

# Installs conda-forge's Rust, which has Clippy and rustfmt. Lints differ between versions, so it
# prefers the version of the compiler in PATH.
install_toolchain() { # FOLDER
    local conda version package
    conda=$(command -v micromamba || command -v mamba || command -v conda) || return
    read -r _ version _ < <(rustc --version)
    for package in "rust=$version" rust; do
        "$conda" create --yes --quiet --prefix "$1" --channel conda-forge "$package" && return
    done
    return 1
}

# Repeats a failed test that runs in real time: a busy machine can delay a real server.
retry() { # ATTEMPTS COMMAND…
    local attempt
    for ((attempt = 1; attempt < $1; attempt++)); do
        "${@:2}" && return
        echo "!! attempt $attempt of $1 failed"
    done
    "${@:2}"
}

# Sets the array `servers` to the paths of real servers. Fails if there is none, so that the step can
# skip its checks. With CI set, a missing server ends the step.
get_servers() { # --all|--newest|--old|--matrix
    local missing code=0 earlier_skips=${#skipped[@]}
    .ci/servers "$target/servers" "$@" > "$scratch/servers" 2> "$scratch/servers.log" || code=$?
    cat "$scratch/servers.log"
    # Code 1 means that there is no server. After a crash, the list would be incomplete.
    [ "$code" -le 1 ] || exit "$code"

    mapfile -t servers < "$scratch/servers"
    while IFS= read -r missing; do
        skipped+=("server $missing")
    done < <(sed -n 's/^!! NO SERVER \(.*\): it could.*/\1/p' "$scratch/servers.log")
    [ "${#servers[@]}" -gt 0 ] || skipped+=("real servers")

    if [[ -n ${CI:-} && ${#skipped[@]} -gt $earlier_skips ]]; then
        echo "!! CI is set, so a missing server is a failure"
        exit 1
    fi
    [ "${#servers[@]}" -gt 0 ]
}

# Builds the program, which costs nothing after `cargo test --workspace`.
build_debug() {
    cargo build --quiet
}

# Prints the tests that are marked `#[ignore = "slow: …"]`. The test harness cannot select by reason.
# It omits the tests that a macro names.
slow_tests() { # PATH…
    find "$@" -name '*.rs' -exec sed -n \
        '/#\[ignore = "slow:/,/^ *fn /s/^ *fn \([a-z0-9_]\{1,\}\).*/\1/p' {} +
}

# Runs the tests that are marked `#[ignore = "large: …"]`. The test harness cannot select by reason, so
# their names come from the output of the run that has ignored them.
run_large_tests() { # OUTPUT
    local names passed
    mapfile -t names < <(sed -n 's/^test \([^ ]*\) \.\.\. ignored, large:.*/\1/p' "$1")
    if [ "${#names[@]}" -eq 0 ]; then
        echo "!! the output of the tests names no large test"
        return 1
    fi

    cargo test --workspace --tests --no-fail-fast -- --ignored --exact "${names[@]}" |
        tee "$scratch/large" || return
    passed=$(awk '/^test result: / { sum += $4 } END { print sum + 0 }' "$scratch/large")
    if [ "$passed" -lt "${#names[@]}" ]; then
        echo "!! only $passed of ${#names[@]} large tests ran"
        return 1
    fi
}
