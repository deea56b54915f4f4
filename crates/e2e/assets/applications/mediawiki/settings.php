<?php
// These follow the settings that the installer wrote. Only this form of them can name a CA.
$wgDBservers = [[
	'type' => 'mysql',
	'host' => getenv('DB_SOCKET') ? 'localhost:' . getenv('DB_SOCKET') : getenv('DB_HOST') . ':' . getenv('DB_PORT'),
	'dbname' => getenv('DB_NAME'),
	'user' => getenv('DB_NAME'),
	'password' => getenv('DB_PASSWORD'),
	'ssl' => (bool) getenv('DB_CA'),
	'sslCAFile' => getenv('DB_CA') ?: null,
	'load' => 1,
]];

// The client edits faster than a visitor may.
$wgGroupPermissions['*']['noratelimit'] = true;

// No reports or other requests to the outside.
$wgPingback = false;
$wgUseInstantCommons = false;
$wgEnableEmail = false;
