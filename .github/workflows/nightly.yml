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
      - uses: actions/checkout@v4
      - id: list
        run: echo "steps=$(bash .ci/nightly --list | jq -cnR '[inputs]')" >> "$GITHUB_OUTPUT"
  step:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/nightly ${{ matrix.step }}
  advisories:
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/run advisories
