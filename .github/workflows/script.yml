name: Script

on:
  workflow_call:
    inputs:
      command:
        description: A script of .ci with its arguments
        type: string
        required: true
      artifact:
        description: Files to keep
        type: string
        default: ''

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    # The scripts need Debian's packages, network namespaces and loop devices.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
          apt-get update && apt-get install -y chromium default-jdk-headless jq maven python3-venv
      - run: bash -c "bash $COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
      - if: inputs.artifact != ''
        uses: actions/upload-artifact@v4
        with:
          path: ${{ inputs.artifact }}
          if-no-files-found: error
