# For a fork of Valkey. A pull request is compared with its base, and each night with the day before.
name: Audit
on:
  pull_request:
  schedule:
    - cron: "0 2 * * *"
permissions:
  contents: read
jobs:
  audit:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/checkout@v5
        with:
          # Set this variable to the OWNER/NAME of Rebound's repository.
          repository: ${{ vars.REBOUND_REPOSITORY }}
          path: .rebound
      - name: Build Rebound and both servers
        env:
          BASE: ${{ github.event.pull_request.base.sha }}
        run: |
          sudo apt-get install --yes tcl tclx
          cargo install --path .rebound --locked
          base=${BASE:-$(git rev-list -1 --before=yesterday HEAD)}
          git worktree add --detach ../baseline "$base"
          git diff "$base" > patch.diff
          make -j4
          make -j4 -C ../baseline
      - uses: actions/cache/restore@v5
        with:
          path: corpus
          key: rebound-corpus-${{ github.run_id }}
          restore-keys: rebound-corpus-
      - name: Benchmark the pull request
        if: github.event_name == 'pull_request'
        run: >
          rebound compare --server ../baseline/src/valkey-server --server src/valkey-server
          --label base,patch --diff patch.diff --max-regression 2s --summary "$GITHUB_STEP_SUMMARY"
      # The benchmark exits with 3 for a patch that no failover reaches. Its tests must still run.
      - name: Run its tests on both builds
        if: always() && github.event_name == 'pull_request'
        run: >
          rebound audit --server src/valkey-server --baseline ../baseline/src/valkey-server
          --suite-only --diff patch.diff --summary "$GITHUB_STEP_SUMMARY"
          -- ./runtest --clients 1 --single unit/expire
      - name: Continue the previous night
        if: github.event_name == 'schedule'
        run: >
          rebound audit --server src/valkey-server --baseline ../baseline/src/valkey-server
          --corpus corpus --max-time 60m --summary "$GITHUB_STEP_SUMMARY"
          -- ./runtest --clients 1 --single unit/type/zset
      # A night with a finding also extends the corpus.
      - uses: actions/cache/save@v5
        if: always() && github.event_name == 'schedule'
        with:
          path: corpus
          key: rebound-corpus-${{ github.run_id }}
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          path: |
            rebound-audit
            rebound-benchmark
