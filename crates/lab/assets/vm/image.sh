#!/bin/sh
# image.sh DIRECTORY: builds what the lab's virtual machines boot from, out of Debian 12's packages.
#
#   root.img      the root file system, which no machine changes: each has an overlay
#   boot/         what each machine's own /boot starts with
#   vmlinux       the kernel, unpacked: an emulated processor is slow at that
set -eu
PATH=$PATH:/usr/sbin:/sbin
cd "$1"
packages="
	linux-image-amd64 initramfs-tools zstd systemd-sysv libpam-systemd dbus udev kmod apparmor
	iproute2 iputils-ping iputils-arping netbase nftables openssl procps psmisc less openssh-server
	open-iscsi multipath-tools sg3-utils lvm2 parted drbd-utils
	mariadb-server mariadb-backup age resource-agents cluster-glue fence-agents ipmitool sbd"

# By default the initramfs has drivers for all hardware, which an emulated processor takes minutes to pack.
# Pacemaker's packages are only downloaded, for machines that rehearse an adoption.
mmdebstrap --mode=root --variant=minbase --include="$(echo $packages)" \
	--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
	--dpkgopt='path-exclude=/usr/share/locale/*' \
	--setup-hook='mkdir -p "$1/etc/initramfs-tools/conf.d"' \
	--setup-hook='printf "MODULES=list\nCOMPRESS=zstd\nCOMPRESSLEVEL=1\nRESUME=none\n" >"$1/etc/initramfs-tools/conf.d/lab"' \
	--customize-hook='mkdir -p "$1/opt/pacemaker/partial"' \
	--customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -y --download-only --no-install-recommends -o Dir::Cache::archives="$1/opt/pacemaker" pacemaker pacemaker-cli-utils corosync' \
	bookworm root

echo "I: making the disk image"
# What makes a machine one of the lab is on its /boot, so that the image does not depend on it.
cat >root/usr/local/sbin/lab <<'END'
#!/bin/sh
mountpoint -q /boot || mount -t ext4 /dev/vdb /boot
exec sh /boot/lab/start
END
chmod 755 root/usr/local/sbin/lab
cat >root/etc/systemd/system/lab.service <<'END'
[Unit]
Description=Network and identity of a lab machine
DefaultDependencies=no
After=systemd-remount-fs.service systemd-udev-trigger.service boot.mount
Before=network.target iscsid.service open-iscsi.service sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/sbin/lab
[Install]
WantedBy=sysinit.target
END
printf '/dev/vda / ext4 defaults 0 0\n/dev/vdb /boot ext4 defaults 0 0\n' >root/etc/fstab
printf 'HostKey /boot/lab/host_key\nAuthorizedKeysFile /boot/lab/key.pub\nUsePAM no\n' >root/etc/ssh/sshd_config.d/lab.conf
rm -f root/etc/hostname root/etc/resolv.conf root/etc/ssh/ssh_host_* root/var/lib/dbus/machine-id
# Empty, not missing: otherwise the first boot would enable every installed service.
: >root/etc/machine-id
touch root/etc/.updated root/var/.updated
chroot root systemctl -q enable lab.service

# An emulated processor takes seconds for each of these, and the machines boot often.
chroot root systemctl -q mask logd.service getty.target apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer \
	e2scrub_all.timer e2scrub_reap.service fstrim.timer systemd-binfmt.service systemd-pstore.service modprobe@.service \
	systemd-random-seed.service systemd-update-utmp.service systemd-update-utmp-runlevel.service \
	dev-hugepages.mount dev-mqueue.mount sys-kernel-debug.mount sys-kernel-tracing.mount sys-kernel-config.mount \
	sys-fs-fuse-connections.mount proc-sys-fs-binfmt_misc.automount systemd-tmpfiles-clean.timer
rm -f root/etc/apparmor.d/lsb_release root/etc/apparmor.d/nvidia_modprobe root/lib/modules-load.d/drbd.conf
find root/lib/systemd/system-generators -type f ! -name systemd-fstab-generator ! -name systemd-debug-generator -delete
printf '%s\n' dm_mod i6300esb virtio_rng button >root/etc/modules-load.d/lab.conf
only='--subsystem-match=block'
mkdir -p root/etc/systemd/system/systemd-udev-trigger.service.d root/etc/initramfs-tools/scripts/init-top
printf '[Service]\nExecStart=\nExecStart=udevadm trigger --action=add %s\n' $only >root/etc/systemd/system/systemd-udev-trigger.service.d/lab.conf
sed "s/udevadm trigger --type=subsystems.*/modprobe -a virtio_pci virtio_blk/; s/udevadm trigger --type=devices/& $only/" \
	root/usr/share/initramfs-tools/scripts/init-top/udev >root/etc/initramfs-tools/scripts/init-top/udev
chmod 755 root/etc/initramfs-tools/scripts/init-top/udev
printf 'virtio_pci\nvirtio_blk\next4\n' >>root/etc/initramfs-tools/modules
chroot root update-initramfs -u >/dev/null

kernel=$(echo root/boot/vmlinuz-*)
start=$(LC_ALL=C grep -aboP '\xfd7zXZ\x00' "$kernel" | head -n 1 | cut -d: -f1)
tail -c +$((start + 1)) "$kernel" | xz --decompress --single-stream >vmlinux
mv root/boot boot
mkdir root/boot
mke2fs -q -t ext4 -d root root.img 4G >/dev/null
rm -rf root
