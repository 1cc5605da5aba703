# commands HEADING [PAGE]: the commands below a heading of a page in docs/operations, by default install.md.
# The scripts that source this file run in the root of the repository.
commands() { awk -v heading="## $1" '/^## / { here = $0 == heading } /^```/ { code = /^```sh/; next } here && code' "docs/operations/${2-install}.md"; }
