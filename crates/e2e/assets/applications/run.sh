#!/bin/bash
# Runs an application in its root file system. It must be the first process of new mount, PID and UTS namespaces.
#
#   run.sh NAME ROOT STATE STEP
#
# NAME/steps.sh has the steps `install` and `serve`. Changes to ROOT are kept in the directory STATE.
# The server ends when standard input is closed, so it never outlasts its caller. The environment has:
#
#   HTTP_PORT              where the application listens, on 127.0.0.1
#   DB_HOST, DB_PORT       the database's address, or
#   DB_SOCKET              its socket
#   DB_CA                  the CAs that the server is verified against; without it, there is no TLS
#   DB_NAME, DB_PASSWORD   the account, whose database has the same name
#   ADMIN_PASSWORD         the password of the application's own administrator
#   NODE_MODULES           packages from npm
set -eu
name=$1 root=$2 state=$3 step=$4
merged=$state/root

mkdir -p "$state"/{upper,work,root}
mount -t overlay overlay -o "lowerdir=$root,upperdir=$state/upper,workdir=$state/work" "$merged"
mount --rbind /dev "$merged/dev"
mount -t proc proc "$merged/proc"
for directory in dev/shm run tmp; do mount -t tmpfs tmpfs "$merged/$directory"; done
mkdir -p "$merged/run/lock" "$merged/srv/application"
cp -r "$(dirname "$0")"/{apache.sh,"$name"/*} "$merged/srv/application"
chmod -R a+rX "$merged/srv/application"

hostname "$name"
echo "127.0.0.1 localhost $name" >"$merged/etc/hosts"
: >"$merged/etc/resolv.conf"

if [ -n "${DB_CA-}" ]; then
	install -m 644 "$DB_CA" "$merged/etc/database-ca.pem"
	DB_CA=/etc/database-ca.pem
fi
if [ -n "${DB_SOCKET-}" ]; then
	# The directory is mounted, because a server that restarts makes a new socket.
	mount --mkdir --bind "$(dirname "$DB_SOCKET")" "$merged/run/database"
	DB_SOCKET=/run/database/$(basename "$DB_SOCKET")
fi
if [ -n "${NODE_MODULES-}" ]; then
	mount --mkdir --bind -o ro "$NODE_MODULES" "$merged/srv/node_modules"
fi

# Apache signals its whole process group when it stops, so the step gets a session of its own.
command=(setsid --wait unshare --root="$merged" --wd=/srv/application bash -eu steps.sh "$step")
if [ "$step" = serve ]; then
	"${command[@]}" &
	cat <&0 >/dev/null &
	wait -n
else
	"${command[@]}"
fi
