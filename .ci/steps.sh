# shellcheck shell=bash
# The step runner of .ci/run and .ci/full. A step called NAME is the function step_NAME.

cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
mkdir -p "$target"
scratch=$(mktemp -d)
current_step=setup
# A step appends the checks that it could not run.
skipped=()
failed_steps=()
summary=()
# Steps that run only when they are named.
optional_steps=()
# The folder that records passed steps. Without one, every step runs every time.
records=
# For each step that has one, the variable that replaces its cases.
declare -A sample_variables=()
sampled=()
reused=()

# Each crate is compiled once, so incremental state would only cost time and disk space.
if [ -n "${CI:-}" ]; then
    export CARGO_INCREMENTAL=0
fi

finish() {
    local code=$? absent="" notes=""
    [ ! -s "$scratch/skipped" ] ||
        absent=$(awk '!seen[$0]++ { printf "%s%s", separator, $0; separator = ", " }' "$scratch/skipped")
    rm -rf "$scratch"
    [ "${#sampled[@]}" -eq 0 ] || notes+="; SAMPLED: ${sampled[*]}"
    [ "${#reused[@]}" -eq 0 ] || notes+="; passed earlier on this tree: ${reused[*]}"
    [ "${#summary[@]}" -eq 0 ] || printf '%s\n' "" "${summary[@]}"
    # A killed script can exit with code 0, so success also requires that the last step ended.
    if [ -n "$current_step" ]; then
        echo "ci: FAILED, stopped in step \"$current_step\" after $SECONDS s, with $(free_disk) of disk free"
    elif [ "$code" -ne 0 ]; then
        echo "ci: FAILED after $SECONDS s in: ${failed_steps[*]}${absent:+; NOT CHECKED: $absent}$notes"
    elif [ -n "$absent" ]; then
        echo "ci: PASSED in $SECONDS s, BUT NOT CHECKED, because they are absent: $absent$notes"
    else
        echo "ci: PASSED in $SECONDS s$notes"
    fi
}
trap finish EXIT
# Cargo and Rebound catch an interrupt and exit, after which Bash would go on to the next step.
trap 'exit 130' INT

free_disk() {
    df -Ph . | awk 'NR == 2 { print $4 }'
}

# Prints the hash of the working tree, with its uncommitted changes and untracked files. It also
# covers the compiler, and the variables that change what tests do.
tree_hash() {
    local -x GIT_INDEX_FILE=$scratch/index
    git read-tree HEAD && git add --all && {
        git write-tree
        rustc --version
        env | sed -nE '/^(REBOUND_|PROPTEST_|RUSTFLAGS=)/p' | sort
    } | git hash-object --stdin
}

# Runs the named steps, or those in the array `steps` that have no record of a pass on this tree.
# A failure does not stop later steps.
# Do not call this in a condition, which would disable `set -e` in every step.
run_steps() { # [STEP…]
    local name named=$# tree variable
    # shellcheck disable=SC2154 # The calling script defines it.
    local known=("${steps[@]}" "${optional_steps[@]}")
    [ $# -gt 0 ] || set -- "${steps[@]}"
    for name in "$@"; do
        if [[ " ${known[*]} " != *" $name "* ]]; then
            echo "unknown step \"$name\"; the steps are: ${known[*]}" >&2
            exit 2
        fi
    done
    rustc --version
    # Fails if Cargo.lock is out of date.
    cargo fetch --locked
    for name in "$@"; do
        current_step=$name variable=${sample_variables[$name]:-} tree=""
        [ -z "$records" ] || tree=$(tree_hash)
        if [ -n "$variable" ] && [ -n "${!variable:-}" ]; then
            sampled+=("$name ($variable)")
            run_step "$name"
            [[ " ${failed_steps[*]} " != *" $name "* ]] || rm -f "$records/$tree/$name"
        elif [ -z "$records" ]; then
            run_step "$name"
        elif [ "$named" -eq 0 ] && [ -e "$records/$tree/$name" ]; then
            reused+=("$name")
        else
            run_and_record_step "$name" "$tree"
        fi
    done
    current_step=
    [ "${#failed_steps[@]}" -eq 0 ] || exit 1
}

# Records a step only if it passes, skips nothing, and the tree has not changed meanwhile.
run_and_record_step() { # NAME TREE
    local failures=${#failed_steps[@]}
    rm -f "$records/$2/$1"
    run_step "$1"
    if [ "${#failed_steps[@]}" -eq "$failures" ] && [ ! -s "$scratch/skipped-by-step" ] &&
        [ "$(tree_hash)" = "$2" ]; then
        mkdir -p "$records/$2"
        touch "$records/$2/$1"
    fi
}

# Runs one step in a subshell, which ends at the step's first failing command.
run_step() { # NAME
    local code result=passed started=$SECONDS
    : > "$scratch/skipped-by-step"
    printf '\n== %s (%s s so far, %s of disk free)\n' "$1" "$SECONDS" "$(free_disk)"
    # Bash ignores `set -e` on the left of `||`, even in a subshell that sets it again.
    set +e
    (
        set -e
        trap '[ "${#skipped[@]}" -eq 0 ] || printf "%s\n" "${skipped[@]}" > "$scratch/skipped-by-step"' EXIT
        "step_$1"
    )
    code=$?
    set -e
    cat "$scratch/skipped-by-step" >> "$scratch/skipped"
    if [ "$code" -ne 0 ]; then
        result="FAILED with exit code $code"
        failed_steps+=("$1")
    fi
    echo "== $1 $result after $((SECONDS - started)) s"
    summary+=("$(printf '%-18s %6s s  %s' "$1" $((SECONDS - started)) "$result")")
}

# Runs a command that exits with 3 if it cannot get a tool. The last line then names the check.
if_available() { # CHECK COMMAND…
    local code=0
    "${@:2}" || code=$?
    case $code in
    0) ;;
    3) skipped+=("$1") ;;
    *) exit "$code" ;;
    esac
}

# Runs a Cargo subcommand of a toolchain component, which is installed if necessary.
cargo_component() { # COMPONENT SUBCOMMAND [ARGUMENT…]
    if cargo "$2" --version || { [ -n "${CI:-}" ] && rustup component add "$1"; }; then
        cargo "${@:2}"
    else
        echo "!! cargo $2 is absent (rustup component add $1)"
        skipped+=("cargo $2")
    fi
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

# Sets the array `servers` to the paths of real servers. Fails if there is none.
get_servers() { # --all|--newest
    local missing
    mapfile -t servers < <(.ci/servers "$target/servers" "$@" 2> "$scratch/servers.log")
    cat "$scratch/servers.log"
    while IFS= read -r missing; do
        skipped+=("server $missing")
    done < <(sed -n 's/^!! NO SERVER \(.*\): it could.*/\1/p' "$scratch/servers.log")
    [ "${#servers[@]}" -gt 0 ]
}

# Builds the program as the tests do, which costs nothing after `cargo test --workspace`.
# `cargo build` would select other features and compile the dependencies again.
build_debug() {
    cargo test --quiet --workspace --test cli --no-run
}

# Prints the tests that are marked `#[ignore = "slow: …"]`. The test harness cannot select by reason.
slow_tests() { # FOLDER
    find "$1" -name '*.rs' -exec sed -n \
        '/#\[ignore = "slow:/,/^ *fn /s/^ *fn \([a-z0-9_]*\).*/\1/p' {} +
}
