# Packages a binary. Sourced by the scripts in this directory, which run in the repository root and set `out`, the
# output directory. The output is reproducible: every file has the time of the commit, and no owner.
: "${out:?}"
umask 022
export LC_ALL=C TZ=UTC
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct 2> /dev/null || date +%s)
export SOURCE_DATE_EPOCH
. packaging/names.sh
built=${CARGO_TARGET_DIR:-target}
# Cargo.toml lists the files in this directory for the Debian package.
made=target/packaging

# pack_tar FOLDER NAME...: writes the archive to standard output.
pack_tar() {
  tar -C "$1" --sort=name --format=gnu --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -cf - "${@:2}"
}

# write_manuals PROGRAM TARGET...: the manual page, completions and licences. The program must run on this machine.
write_manuals() {
  rm -rf "$made" "$out"
  mkdir -p "$made" "$out"
  "$1" man | gzip -9n > "$made/rnacos.1.gz"
  for shell in bash zsh fish powershell; do
    "$1" completions "$shell" > "$made/rnacos.${shell/powershell/ps1}"
  done
  python3 -B packaging/licences.py "${@:2}" > "$made/THIRD-PARTY.txt"
}

# fill_folder NAME PROGRAM FILE...: the contents of an archive.
fill_folder() {
  install -D -m 755 -t "$made/$1" "$2"
  install -m 644 -t "$made/$1" README*.md CHANGELOG.md LICENSE "$made/THIRD-PARTY.txt" "${@:3}"
}

# pack_linux PROGRAM TARGET [FLAGS OF CARGO-DEB]: the archive and the Debian package.
pack_linux() {
  local name=rnacos-$version-linux-${2%%-*}
  fill_folder "$name" "$1" packaging/rnacos.env packaging/systemd/rnacos.service "$made"/rnacos.{1.gz,bash,zsh,fish}
  pack_tar "$made" "$name" | gzip -9n > "$out/$name.tar.gz"
  cp "$1" "$made/rnacos"
  local maintainer=()
  [ -z "${GITHUB_REPOSITORY:-}" ] || maintainer=(--maintainer "${GITHUB_REPOSITORY%/*} <${GITHUB_REPOSITORY%/*}@users.noreply.github.com>")
  cargo deb "${maintainer[@]}" --quiet --no-build --no-strip --locked -p rnacos --target "$2" --output "$out/" "${@:3}" > /dev/null
}

# pack_windows PROGRAM
pack_windows() {
  local name=rnacos-$version-windows-x86_64
  fill_folder "$name" "$1" "$made/rnacos.ps1"
  touch --date="@$SOURCE_DATE_EPOCH" "$made/$name"/*
  (cd "$made" && zip -q -X -9 "$name.zip" "$name"/*)
  mv "$made/$name.zip" "$out/"
}

# Helm writes the current time into its archive, so the files are packed once more.
pack_chart() {
  helm package packaging/helm --version "$version" --app-version "$version" --destination "$made/chart" > /dev/null
  tar -C "$made/chart" -xzf "$made/chart/rnacos-$version.tgz"
  sed -i "s|^  repository: rnacos\$|  repository: $image|" "$made/chart/rnacos/values.yaml"
  local files
  mapfile -t files < <(cd "$made/chart" && find rnacos -type f | sort)
  pack_tar "$made/chart" "${files[@]}" | gzip -9n > "$out/rnacos-$version.tgz"
}
