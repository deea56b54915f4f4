#!/bin/sh
# inside.sh ROOT CACHE COMMAND...: runs a command in a root file system with the drivers. It needs a mount namespace of its own.
# The present directory is /srv/work there, and this one is /srv/drivers. CACHE has mysql2, and keeps what Go has compiled.
set -eu
root=$1 cache=$2 changes=$PWD/drivers-root
shift 2
new=$changes/root

mount --mkdir -t tmpfs tmpfs "$changes"
mkdir "$changes/upper" "$changes/work" "$new"
mount -t overlay overlay -o "lowerdir=$root,upperdir=$changes/upper,workdir=$changes/work" "$new"
mount --rbind /dev "$new/dev"
mount -t proc proc "$new/proc"
mount --mkdir --bind "$PWD" "$new/srv/work"
mount --mkdir --bind "$cache" "$new/srv/cache"
cp -r "$(dirname "$0")" "$new/srv/drivers"
cp hosts "$new/etc/hosts"
: >"$new/etc/resolv.conf"
exec unshare --root="$new" --wd=/srv/work env -i PATH=/usr/bin HOME=/root LANG=C.UTF-8 "$@"
