# The checks that are too slow for every change.
name: Gates

on:
  schedule:
    - cron: "17 2 * * *"
    # This weekly run checks the distribution and the optional steps instead.
    - cron: "47 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  gates:
    strategy:
      fail-fast: false
      matrix:
        command: >-
          ${{ fromJSON(github.event.schedule == '47 2 * * 0'
            && '[".ci/distribution", ".ci/distribution arm", ".ci/gates/real recipe_gates"]'
            || '[".ci/gates/core", ".ci/gates/real", ".ci/gates/deployments"]') }}
    runs-on: ubuntu-latest
    # The scripts install Debian packages only as root, and three of the real servers need Debian's apt.
    container: rust:1-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -qq
          apt-get install -qq -y --no-install-recommends python3-venv
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: ${{ matrix.command }}

  # The model gives the same traces on every platform of a release.
  platforms:
    if: ${{ github.event.schedule != '47 2 * * 0' }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the trace hash of each regression seed
        run: cargo build --locked && .ci/modelled-scenarios target/debug/rebound | xargs target/debug/rebound check --seeds-per-scenario 1
      - name: Compare the pinned digests
        run: .ci/test-selected --locked --test compat -- --include-ignored a_changed_run_needs_a_new_model_version

  # Emulation hides missing cache flushes and memory barriers, so these tests need an Arm processor.
  arm-hardware:
    if: ${{ github.event.schedule != '47 2 * * 0' }}
    runs-on: ubuntu-24.04-arm
    container: rust:1-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -qq
          apt-get install -qq -y --no-install-recommends python3-venv
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Test real servers and the test runners
        run: .ci/run hosted runners
      - name: Repeat a program of each runtime
        if: ${{ !cancelled() }}
        run: .ci/gates/real programs
