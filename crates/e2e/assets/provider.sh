#!/bin/sh
# provider.sh ADDRESS GATEWAY: makes a bare host what a provider ships. Root cannot log in, and `admin` has its key and sudo.
# sudo and the core utilities are the ones in Rust, as on Ubuntu 26.04.
set -eu

useradd --create-home --shell /bin/bash admin
install -d -m 700 -o admin /home/admin/.ssh
install -m 600 -o admin /root/.ssh/authorized_keys /home/admin/.ssh/
rm /root/.ssh/authorized_keys
mkdir -p /etc/sudoers.d
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
echo '@includedir /etc/sudoers.d' >/etc/sudoers
chmod 440 /etc/sudoers /etc/sudoers.d/admin
[ -e /etc/pam.d/sudo ] || printf '@include common-%s\n' auth account session-noninteractive >/etc/pam.d/sudo
ln -sf "$(command -v sudo-rs)" /usr/local/bin/sudo
echo 'PermitRootLogin no' >>/etc/ssh/sshd_config
systemctl reload ssh

for tool in /usr/lib/cargo/bin/coreutils/*; do
    [ ! -e "/usr/bin/${tool##*/}" ] || ln -sf "$tool" /usr/local/bin/
done

umask 077
mkdir -p /etc/netplan
cat >/etc/netplan/50-provider.yaml <<END
network:
  version: 2
  ethernets:
    service:
      addresses: [$1/24]
      routes: [{to: default, via: $2}]
END
umask 022
systemctl -q unmask systemd-networkd
systemctl -q mask systemd-networkd-wait-online
netplan generate
systemctl -q enable --now systemd-networkd

printf 'APT::Periodic::Update-Package-Lists "1";\nAPT::Periodic::Unattended-Upgrade "1";\n' >/etc/apt/apt.conf.d/20auto-upgrades

ufw logging off
ufw allow 22/tcp
ufw --force enable
systemctl -q enable ufw
sync -f /root
