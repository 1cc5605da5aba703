# shellcheck shell=bash disable=SC2034
# The version and the published names. Sourced by the scripts in this directory, which run in the repository root.
# GITHUB_REPOSITORY is OWNER/NAME. REGISTRY replaces GitHub's container registry.
version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
registry=${REGISTRY:-ghcr.io}
image=rnacos
[ -z "${GITHUB_REPOSITORY:-}" ] || image=$registry/${GITHUB_REPOSITORY,,}

# Prints the section of the changelog for this version.
release_notes() { awk -v heading="## $version" '/^## / { inside = $0 == heading; next } inside' CHANGELOG.md; }
