# Holds scenarios to what they expect, in a repository of your own: copy this file to
# .github/workflows/rebound.yml. The scenarios are in the folder `scenarios`, with regression
# seeds in `scenarios/regressions.json` if there are some. See Rebound's docs/results.md#run-in-ci.
#
# Set two repository variables first: REBOUND_URL, the Git URL from which you got Rebound, and
# REBOUND_COMMIT, the full hash of the commit to build.
name: Rebound

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 3 * * *"

permissions: {}

jobs:
  rebound:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: read
      # Only the step that uploads SARIF needs these two, and the first only in a private repository.
      actions: read
      security-events: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      # The job builds and runs this code, so it accepts only a full commit hash, never a branch.
      - name: Check the source settings
        env:
          REBOUND_URL: ${{ vars.REBOUND_URL }}
          REBOUND_COMMIT: ${{ vars.REBOUND_COMMIT }}
        run: |
          if [[ -z $REBOUND_URL || ! $REBOUND_COMMIT =~ ^[0-9a-f]{40}$ ]]; then
            echo "::error::Set the repository variables REBOUND_URL (the Git URL of your copy of Rebound) and REBOUND_COMMIT (a full commit hash)."
            exit 2
          fi

      - name: Fetch Rebound
        env:
          REBOUND_URL: ${{ vars.REBOUND_URL }}
          REBOUND_COMMIT: ${{ vars.REBOUND_COMMIT }}
        run: |
          git init --quiet .rebound
          git -C .rebound fetch --quiet --depth 1 -- "$REBOUND_URL" "$REBOUND_COMMIT"
          git -C .rebound checkout --quiet --detach FETCH_HEAD

      - name: Fetch the built program
        id: cache
        uses: actions/cache@v5
        with:
          path: .rebound/target/release/rebound
          key: rebound-${{ runner.os }}-${{ runner.arch }}-${{ vars.REBOUND_COMMIT }}

      - name: Build the program
        if: ${{ steps.cache.outputs.cache-hit != 'true' }}
        working-directory: .rebound
        run: cargo build --release --locked

      - name: Check
        id: check
        uses: ./.rebound
        with:
          binary: .rebound/target/release/rebound
          scenarios: scenarios
          junit: reports/check.xml
          sarif: reports/check.sarif
          html: reports/check.html

      # At night more seeds of the scenario that matters most.
      - name: Sweep
        id: sweep
        if: ${{ !cancelled() && github.event_name == 'schedule' }}
        uses: ./.rebound
        with:
          binary: .rebound/target/release/rebound
          command: sweep
          scenario: scenarios/handover-slow.json
          # Keep the quotes: YAML reads 9.0 as the number 9.
          server-version: "8.0.1"
          seeds: 0..100000
          max-time: 30m
          junit: reports/sweep.xml
          sarif: reports/sweep.sarif
          html: reports/sweep.html

      # With the pages, to be opened from the download. They matter most when the check failed.
      - name: Keep the reports
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: rebound
          path: reports
          if-no-files-found: ignore

      - name: Upload to code scanning
        if: ${{ !cancelled() && hashFiles('reports/*.sarif') != '' }}
        uses: github/codeql-action/upload-sarif@v4
        with:
          sarif_file: reports
