# The part of `run` that tests the Windows binary under Wine.

# Rust's standard library gets random numbers from a library of Windows 10 that Wine has only from version 9 on.
prepare_wine() {
  export WINEPREFIX=$project/target/install/wine WINEDEBUG=-all WINEDLLOVERRIDES='mscoree,mshtml='
  mkdir -p "$WINEPREFIX"
  wineboot --init >> "$scratch/log" 2>&1
  wineserver --persistent || true
  local library=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
  [ ! -e "$library" ] || return 0
  printf '%s\n' 'LIBRARY bcryptprimitives.dll' EXPORTS ProcessPrng=advapi32.SystemFunction036 > random.def
  touch empty.c
  python3 -m ziglang clang -target x86_64-windows-gnu -c empty.c -o empty.obj
  python3 -m ziglang lld-link -dll -noentry -machine:x64 -def:random.def -out:random.dll empty.obj
  mv random.dll "$library"
}

publish() { [ "$(curl -s "$url/nacos/v1/cs/configs" -d "group=$1&dataId=$2&content=$3")" = true ]; }

windows() {
  unzip -qj "$release"/rnacos-*-windows-x86_64.zip
  prepare_wine
  local rnacos=(wine rnacos.exe)
  survives 'Windows, with Ctrl-C' "${rnacos[@]}"
  grep -q 'recovery from power loss is untested' "$scratch/log"

  # Instances are kept in a file that is replaced while it is open.
  start "${rnacos[@]}"
  [ "$(curl -s -X POST "$url/nacos/v1/ns/instance?serviceName=shop&ip=127.0.0.1&port=80")" = ok ]
  refuses 'is in use by process' "${rnacos[@]}" --http-port 8858
  refuses 'gRPC port' "${rnacos[@]}" --http-port 8858 --grpc-port 9848 --data-dir other
  refuses 'single node' "${rnacos[@]}" --http-port 8858 --data-dir other --raft-node-id 2 --raft-join-addr 127.0.0.1:9848
  tar -xzf "$release"/rnacos-*-linux-x86_64.tar.gz --strip-components=1
  refuses 'single node' ./rnacos --http-port 8858 --data-dir linux --raft-node-id 2 --raft-join-addr 127.0.0.1:9848
  echo 'ok  Windows: one server for a folder and a port, and no cluster'

  # The README has published app.yaml in this group.
  for name in a:b CON nul.txt App.yaml; do publish DEFAULT_GROUP "$name" other; done
  refuses 'its file name collides with' "${rnacos[@]}" config pull configs
  [ "$(find configs -type f -not -name '.*' | wc -l)" = 1 ]
  "${rnacos[@]}" config push configs --dry-run | grep -q ' 0 new, 0 changed, 0 deleted, 1 unchanged'
  echo 'ok  Windows: config pull'

  # A backup is renamed while it is open. `user` talks to the server through files.
  "${rnacos[@]}" user add somebody >> "$scratch/log"
  "${rnacos[@]}" backup all.backup >> "$scratch/log"
  "${rnacos[@]}" restore all.backup --data-dir restored >> "$scratch/log"
  stop INT
  start "${rnacos[@]}" --data-dir restored
  has_config
  stop INT
  start ./rnacos --data-dir nacos_db
  has_config
  stop INT
  start "${rnacos[@]}"
  has_config
  stop INT
  echo 'ok  Windows: backup, restore, and the same folder on Linux'

  start "${rnacos[@]}" dev --load configs
  [ -n "$(find "$WINEPREFIX" -name 'rnacos-dev-*')" ]
  stop INT
  [ -z "$(find "$WINEPREFIX" -name 'rnacos-dev-*')" ]
  echo 'ok  Windows: rnacos dev'
  wineserver --kill
  wineserver --wait
}
