#!/bin/bash
# The driver needs JNA for a socket.
CLASSPATH=.$(printf ':/usr/share/java/%s.jar' HikariCP slf4j-api slf4j-simple mariadb-java-client jna jna-platform)
export CLASSPATH JAVA_TOOL_OPTIONS='-Xmx64m -XX:+UseSerialGC -XX:TieredStopAtLevel=1'
case $1 in
install) javac Pool.java && java Pool install ;;
serve) exec java Pool serve ;;
esac
