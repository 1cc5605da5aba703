name: Release

# A manual run builds and tests everything, and publishes nothing. See docs/internals/release.md.
on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

concurrency: release-${{ github.ref }}

jobs:
  version:
    runs-on: ubuntu-24.04
    outputs:
      version: ${{ steps.read.outputs.version }}
    steps:
      - uses: actions/checkout@v6
      - if: github.ref_type == 'tag'
        run: packaging/publish check "$GITHUB_REF_NAME"
      - id: read
        run: |
          . packaging/names.sh
          echo "version=${version:?}" >> "$GITHUB_OUTPUT"
  checks:
    needs: version
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/run --conclusive
      cache: checks
  linux:
    needs: version
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/nightly --timeout 150 release
      cache: release
      artifact: target/packages/${{ needs.version.outputs.version }}
  native:
    needs: version
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: macos-15, platform: macos-aarch64, binary: rnacos }
          - { runner: windows-2025, platform: windows-x86_64, binary: rnacos.exe }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      # Otherwise users need the Visual C++ runtime.
      CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -C target-feature=+crt-static
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: '3.13'
      - run: rustup toolchain install --no-self-update
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --locked --release --features "mysql,sqlite" --bin rnacos
      - run: python packaging/native.py target/release/${{ matrix.binary }} ${{ matrix.platform }} target/native
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.platform }}
          path: target/native
          if-no-files-found: error
          overwrite: true
  publish:
    needs: [checks, linux, native]
    # A native job that fails uploads nothing, and does not block the other platforms.
    if: ${{ !cancelled() && github.event_name == 'push' && needs.checks.result == 'success' && needs.linux.result == 'success' }}
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: target/files
          merge-multiple: true
      # The runner's image has skopeo, Helm and gh.
      - run: |
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
      - run: packaging/publish registry target/files
      - run: packaging/publish github target/files
