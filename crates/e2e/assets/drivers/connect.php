<?php
$database = require getenv('SETTINGS') . '/database.php';
$query = getenv('QUERY');

if ($argv[1] === 'pdo') {
    echo $database->pdo()->query($query)->fetchColumn();
} elseif ($argv[1] === 'mysqli') {
    echo $database->mysqli()->query($query)->fetch_row()[0];
} else {
    // WordPress passes only these flags, so the CA is that of `openssl.cafile`.
    $flags = MYSQLI_CLIENT_SSL | MYSQLI_CLIENT_SSL_VERIFY_SERVER_CERT;
    $connection = mysqli_init();
    $connection->options(MYSQLI_OPT_CONNECT_TIMEOUT, 5);
    $connection->real_connect($database->host, $database->user, $database->password, $database->name, null, null, $flags);
    echo $connection->query($query)->fetch_row()[0];
}
