#!/usr/bin/env bash
# Starts the Java Nacos 2 that is unpacked in the folder `nacos` of the checkout: alone, on this port, with its data in the
# working directory, and with the heap that its own script gives a member of a cluster. It keeps connections open, as
# the other servers do.
set -euo pipefail
nacos=$(cd "$(dirname "$0")/../../nacos" && pwd)
cp -r "$nacos/conf" .
exec java -Xms2g -Xmx2g -Xmn1g --add-opens=java.base/java.{lang,lang.reflect,util}=ALL-UNNAMED \
  -Dnacos.standalone=true -Dnacos.home="$PWD" -Duser.home="$PWD" -Dnacos.server.ip=127.0.0.1 \
  -jar "$nacos/target/nacos-server.jar" --server.port="$1" --server.tomcat.max-keep-alive-requests=-1 \
  --spring.config.additional-location="file:$PWD/conf/" --logging.config="$PWD/conf/nacos-logback.xml"
