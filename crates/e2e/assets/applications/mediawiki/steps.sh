#!/bin/bash
case $1 in
install)
	if [ -n "${DB_SOCKET-}" ]; then server=localhost:$DB_SOCKET; else server=$DB_HOST:$DB_PORT; fi
	# The installer encrypts, but has no option for a CA.
	php /usr/share/mediawiki/maintenance/run.php install --confpath /etc/mediawiki \
		--dbserver "$server" ${DB_CA:+--dbssl} --dbname "$DB_NAME" --dbuser "$DB_NAME" --dbpass "$DB_PASSWORD" \
		--server "http://127.0.0.1:$HTTP_PORT" --scriptpath '' --skins Vector --pass "$ADMIN_PASSWORD" Lab admin
	echo "require '/srv/application/settings.php';" >>/etc/mediawiki/LocalSettings.php
	chown -R www-data: /var/cache/mediawiki
	;;
serve) exec bash apache.sh /var/lib/mediawiki ;;
esac
