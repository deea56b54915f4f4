<?php
define('DB_NAME', getenv('DB_NAME'));
define('DB_USER', getenv('DB_NAME'));
define('DB_PASSWORD', getenv('DB_PASSWORD'));
define('DB_HOST', getenv('DB_SOCKET') ? 'localhost:' . getenv('DB_SOCKET') : getenv('DB_HOST') . ':' . getenv('DB_PORT'));
define('DB_CHARSET', 'utf8mb4');
if (getenv('DB_CA')) {
	// WordPress has no setting for a CA, so PHP's `openssl.cafile` applies.
	define('MYSQL_CLIENT_FLAGS', MYSQLI_CLIENT_SSL | MYSQLI_CLIENT_SSL_VERIFY_SERVER_CERT);
}
define('WP_CONTENT_DIR', '/var/lib/wordpress/wp-content');

// No update checks, pings or other requests to the outside.
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('AUTOMATIC_UPDATER_DISABLED', true);
define('DISABLE_WP_CRON', true);
