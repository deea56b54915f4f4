#!/bin/bash
# Serves a directory with Debian's Apache and PHP.
#
#   apache.sh DIRECTORY
set -eu

echo "Listen 127.0.0.1:$HTTP_PORT" >/etc/apache2/ports.conf
cat >/etc/apache2/sites-available/000-default.conf <<END
ServerName localhost
DocumentRoot $1
StartServers 2
MinSpareServers 1
MaxSpareServers 3
END
# PHP verifies a server against these CAs if the application names none.
for directory in /etc/php/*/apache2/conf.d; do
	echo "openssl.cafile = ${DB_CA-}" >"$directory/99-database.ini"
done
ln -sf /dev/stderr /var/log/apache2/error.log
exec apache2ctl -D FOREGROUND
