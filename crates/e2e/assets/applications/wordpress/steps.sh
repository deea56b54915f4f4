#!/bin/bash
case $1 in
# WordPress's installer is a web page, which runs once the server is up.
install) cp config.php /etc/wordpress/config-default.php ;;
serve) exec bash apache.sh /usr/share/wordpress ;;
esac
