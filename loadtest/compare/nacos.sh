#!/usr/bin/env bash
# Usage: nacos.sh PORT [DIRECTORY]
# Starts a standalone Nacos 2 from DIRECTORY (default: `nacos` in the repository), with its data in the working directory.
# The heap size is the one that the Nacos start script uses for a cluster member. Keep-alive is unlimited, as on the other servers.
set -euo pipefail
nacos=$(cd "${2:-$(dirname "$0")/../../nacos}" && pwd)
cp -r "$nacos/conf" .
exec java -Xms2g -Xmx2g -Xmn1g --add-opens=java.base/java.{lang,lang.reflect,util}=ALL-UNNAMED \
  -Dnacos.standalone=true -Dnacos.home="$PWD" -Duser.home="$PWD" -Dnacos.server.ip=127.0.0.1 \
  -jar "$nacos/target/nacos-server.jar" --server.port="$1" --server.tomcat.max-keep-alive-requests=-1 \
  --spring.config.additional-location="file:$PWD/conf/" --logging.config="$PWD/conf/nacos-logback.xml"
