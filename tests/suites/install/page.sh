# The commands below a heading of docs/install.md. Read by the scripts beside it, which stand in the project's folder.
commands() { awk -v heading="## $1" '/^## / { here = $0 == heading } /^```/ { code = /^```sh/; next } here && code' docs/install.md; }
