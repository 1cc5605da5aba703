name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/run
  packages:
    needs: checks
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/nightly release
      artifact: target/packages
