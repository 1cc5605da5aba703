name: Script

on:
  workflow_call:
    inputs:
      command:
        description: A script of .ci with its arguments
        type: string
        required: true
      cache:
        description: The name of the build cache. Jobs that build the same share one
        type: string
        required: true
      artifact:
        description: Files to keep
        type: string
        default: ''
      prebuilt:
        description: Whether to use the binaries that an earlier job has kept
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # The scripts need Debian's packages, network namespaces and loop devices.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init --shm-size 2g
      volumes:
        - /dev:/dev
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    steps:
      - name: Free disk space for the builds
        run: find /unused/android /unused/dotnet -mindepth 1 -delete
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
          bash .ci/setup
      - uses: actions/setup-node@v6
        with:
          node-version: 22
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v3
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: ${{ inputs.cache }}
      - if: inputs.prebuilt
        uses: actions/download-artifact@v8
        with:
          name: linux
          path: target/prebuilt
      - if: inputs.prebuilt
        run: |
          chmod +x target/prebuilt/*
          echo "RNACOS_BINARIES=$PWD/target/prebuilt" >> "$GITHUB_ENV"
      - run: bash -c "bash $COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
          # Windows has a native job, so that it cannot block a release.
          PLATFORMS: amd64 arm64
      - if: inputs.artifact != ''
        uses: actions/upload-artifact@v7
        with:
          name: linux
          path: ${{ inputs.artifact }}
          if-no-files-found: error
          overwrite: true
