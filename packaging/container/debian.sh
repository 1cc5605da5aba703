# shellcheck shell=bash
# fetch_packages PROCESSOR APT_COMMAND...: downloads into the temporary directory $packages. An empty PROCESSOR is this one.
# With its own package lists, apt needs no root and changes nothing on this machine.
fetch_packages() {
  local processor=${1:-$(dpkg --print-architecture)}
  packages=$(mktemp -d)
  trap 'rm -rf "$packages"' EXIT
  mkdir -p "$packages"/{lists,archives}/partial
  touch "$packages/status"
  local apt=(apt-get -qq -o "Dir::State=$packages" -o "Dir::Cache=$packages" -o "Dir::State::status=$packages/status"
    -o "APT::Architecture=$processor" -o "APT::Architectures=$processor" -o "APT::Sandbox::User=$(id -un)")
  (cd "$packages" && "${apt[@]}" update && "${apt[@]}" "${@:2}")
}
