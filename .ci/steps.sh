# shellcheck shell=bash
# The step runner of .ci/run and .ci/full. A step called NAME is the function step_NAME.

cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
mkdir -p "$target"
scratch=$(mktemp -d)
current_step=setup
skipped=()

# Each crate is compiled once, so incremental state would only cost time and disk space.
if [ -n "${CI:-}" ]; then
    export CARGO_INCREMENTAL=0
fi

finish() {
    local code=$?
    rm -rf "$scratch"
    # A killed script can exit with code 0, so success also requires that the last step ended.
    if [ "$code" -ne 0 ] || [ -n "$current_step" ]; then
        echo "ci: FAILED in step \"$current_step\" after $SECONDS s, with $(free_disk) of disk free"
    elif [ "${#skipped[@]}" -gt 0 ]; then
        echo "ci: PASSED in $SECONDS s, BUT NOT CHECKED, because they are absent: ${skipped[*]}"
    else
        echo "ci: PASSED in $SECONDS s"
    fi
}
trap finish EXIT

free_disk() {
    df -Ph . | awk 'NR == 2 { print $4 }'
}

# Runs the named steps, or all of those in the array `steps`.
run_steps() { # [STEP…]
    local name started
    # shellcheck disable=SC2154 # The calling script defines it.
    [ $# -gt 0 ] || set -- "${steps[@]}"
    for name in "$@"; do
        if [[ " ${steps[*]} " != *" $name "* ]]; then
            echo "unknown step \"$name\"; the steps are: ${steps[*]}" >&2
            exit 2
        fi
    done
    rustc --version
    # Fails if Cargo.lock is out of date.
    cargo fetch --locked
    for name in "$@"; do
        current_step=$name
        started=$SECONDS
        printf '\n== %s (%s s so far, %s of disk free)\n' "$name" "$SECONDS" "$(free_disk)"
        "step_$name"
        echo "== $name took $((SECONDS - started)) s"
    done
    current_step=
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
