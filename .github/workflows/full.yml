# The checks that are too slow for every change.
name: Full

on:
  schedule:
    - cron: "17 2 * * *"
    # This weekly run has the optional steps instead of the default ones.
    - cron: "47 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-latest
    # The scripts install Debian packages only as root, and three of the real servers need Debian's apt.
    container: rust:1-bookworm
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The programs of earlier releases come from their commits.
          fetch-depth: 0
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
      - name: Default steps
        if: ${{ github.event.schedule != '47 2 * * 0' }}
        run: .ci/full
      - name: Optional steps
        if: ${{ github.event.schedule == '47 2 * * 0' }}
        run: |
          rustup component add llvm-tools
          .ci/full dist largest_exploration
