name: Nightly

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v6
      - id: list
        run: echo "steps=$(bash .ci/nightly --list-hosted | jq -cnR '[inputs]')" >> "$GITHUB_OUTPUT"
  # Builds the binaries for all steps. The cache keeps only dependencies.
  build:
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/nightly build
      cache: nightly
      artifact: |
        target/quick/rnacos
        target/quick/jepsen
        target/quick/loadtest
  install-containers:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - run: bash tests/suites/install/containers
  step:
    needs: [list, build]
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/nightly ${{ matrix.step }}
      cache: nightly
      prebuilt: true
  advisories:
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/run advisories
      cache: advisories
