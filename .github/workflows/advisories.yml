# Known vulnerabilities of the dependencies. New ones appear without a change here, so this also runs
# every day.
name: Advisories

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "37 3 * * *"

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check advisories
