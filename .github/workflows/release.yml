# Builds the artefacts of a tag, tries them, and attaches them to a draft release.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        # Linux runs real servers and programs. macOS has only the model.
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: |
          version=$(cargo pkgid | sed 's/.*[#@]//')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::Cargo.toml has version $version: raise it, or name the tag v$version."
            exit 1
          fi
      - uses: mamba-org/setup-micromamba@v3
        if: ${{ runner.os == 'Linux' }}
        with:
          init-shell: none
      - run: rustup component add llvm-tools
      - run: .ci/dist
      - run: tests/system/try_artefacts.sh target/artefacts
      - name: Try a real server, and the image
        if: ${{ runner.os == 'Linux' }}
        run: |
          tests/system/try_artefacts.sh target/artefacts "$(.ci/servers target/servers --newest)"
          docker run --rm localhost/rebound-valkey rebound run handover-slow --server valkey-server
      - name: Leave the jar, which is the same everywhere, to one runner
        if: ${{ matrix.runner == 'ubuntu-24.04-arm' }}
        run: rm target/artefacts/rebound-junit-*
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.runner }}
          path: target/artefacts
          if-no-files-found: error

  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          merge-multiple: true
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag ./*
        env:
          GH_TOKEN: ${{ github.token }}
