#!/bin/sh
# connect.sh DIRECTORY ACCOUNT: connects with each driver and the files of `quorate render --client`.
# It prints one line for each: the driver, and then the account, the database and `TLS`, or else `failed` and the error.
set -u
own=$(dirname "$0")
cd "$1" || exit 1
export SETTINGS="$PWD/$2"
export QUERY="SELECT CONCAT_WS(' ', SUBSTRING_INDEX(USER(), '@', 1), DATABASE(), IF(variable_value = '', 'clear', 'TLS'))
	FROM information_schema.session_status WHERE variable_name = 'Ssl_cipher'"

try() {
	name=$1
	shift
	if output=$(timeout 300 "$@" 2>/tmp/errors); then
		echo "$name: $output"
	else
		echo "$name: failed: $(echo "$output" | cat - /tmp/errors | tr '\n' ' ' | cut -c-600)"
	fi
}

try mariadb mariadb --defaults-file="$2.cnf" -NBe "$QUERY" "$2"

# No setting may depend on the present directory.
cd /
try PDO php "$own/connect.php" pdo
try mysqli php "$own/connect.php" mysqli
try WordPress php -d "openssl.cafile=$SETTINGS/ca.pem" "$own/connect.php" wordpress
for driver in PyMySQL mysqlclient Django; do
	try $driver env PYTHONPATH="$SETTINGS" python3 -B "$own/connect.py" $driver
done
try Connector/J java -cp /usr/share/java/mariadb-java-client.jar "$own/Connect.java"
try Node.js env NODE_PATH=/srv/cache/node_modules node "$own/connect.cjs"
try Ruby ruby "$own/connect.rb" mysql2
try Rails ruby "$own/connect.rb" rails

mkdir -p /tmp/go/src
cp -r "$SETTINGS" /tmp/go/src/settings
try Go env GO111MODULE=off CGO_ENABLED=0 GOPATH=/tmp/go:/usr/share/gocode GOCACHE=/srv/cache/go go run "$own/connect.go"
