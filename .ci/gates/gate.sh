# shellcheck shell=bash
# What the gates share. A gate has the checks of one part that are too slow for .ci/run. It
# installs tools and reports its result as .ci/run does.
#
# A step that compares generated cases takes a sample, because a gate must end within an hour on two
# cores. The step's variable sets another size, as in `HARM_RUNS=300 .ci/gates/core harms`.

# shellcheck source=.ci/steps.sh
. "$(dirname "${BASH_SOURCE[0]}")/../steps.sh"

rebound=$target/release/rebound
checks_one_tree=true

# The tests with real servers that belong to the gate of deployments.
# shellcheck disable=SC2034 # The gates use it.
real_server_drills=(tests/cli/real/real_servers/{containers,init,pod_networks,runbooks,scripts}.rs)

# Builds the programs, the tests and the examples that the steps use, and then runs the steps.
run_gate() { # [STEP…]
    cargo build --release --locked --workspace --bin rebound --bin fidelity
    cargo test --workspace --locked --no-run --quiet
    run_steps "$@"
}

# Runs tests with the release build of the program. .ci/run tests the debug build.
run_tests() { # NAME…
    REBOUND_PROGRAM=$rebound .ci/test-selected --workspace --tests --no-fail-fast -- --include-ignored "$@"
}

# Runs the tests below these paths that are marked `#[ignore = "slow: …"]`.
run_slow_tests() { # PATH…
    local names
    mapfile -t names < <(slow_tests "$@")
    run_tests "${names[@]}"
}

# Runs the tests below these paths of which .ci/run tries only some cases. See tests/sampling.
run_all_cases() { # PATH…
    local names
    # With every variant of its scenario, the test of secrets alone takes over a quarter of an hour.
    mapfile -t names < <(sampling_tests "$@" | grep -vx no_output_has_the_secret)
    REBOUND_ALL_CASES=1 run_tests --skip real_servers:: "${names[@]}"
}

# Prints each test that takes a sample. If a helper takes it, prints all tests of the helper's file.
# It omits the tests that a macro names.
sampling_tests() { # PATH…
    find "$@" -name '*.rs' -exec awk '
        /#\[test\]/ { is_test = 1 }
        /#\[ignore = "slow:/ { is_slow = 1 }
        /^ *(pub[^ ]* )?fn / {
            name = $2; sub(/\(.*/, "", name)
            if (is_test && !is_slow && name !~ /\$/) file_of[name] = FILENAME
            in_helper = !is_test; is_test = is_slow = 0
        }
        /(one_in|few_or_all)\(|"REBOUND_ALL_CASES"/ { samples[in_helper ? FILENAME : name] = 1 }
        END { for (name in file_of) if (name in samples || file_of[name] in samples) print name }' {} +
}

# Gives the tests the paths of real servers. Fails if there is none.
export_servers() {
    get_servers --old || return
    REBOUND_OLD_SERVERS=$(IFS=:; echo "${servers[*]}")
    get_servers --all || return
    REBOUND_SERVERS=$(IFS=:; echo "${servers[*]}")
    export REBOUND_OLD_SERVERS REBOUND_SERVERS
}
