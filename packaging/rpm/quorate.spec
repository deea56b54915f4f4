# `cargo xtask package` defines `package_version`, `glibc` and `tree`, a directory with the files.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w6.xzdio

Name: quorate
Version: %{package_version}
Release: 1
Summary: High-availability cluster manager
License: MIT OR Apache-2.0
AutoReqProv: no
Requires: glibc >= %{glibc}, kmod, (dbus or dbus-1), (iproute or iproute2)
Requires(post): /usr/sbin/groupadd
Recommends: resource-agents

%description
One daemon for membership, fencing, resource management and the tools around them.
It runs OCF agents, systemd units and fence agents unchanged.

%install
cp -a %{tree}/. %{buildroot}

%post
%include %{tree}.post

%preun
%include %{tree}.preun

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%files
/usr/sbin/quorate
/usr/lib/systemd/system/*
/usr/lib/ocf/resource.d/quorate
/usr/share/bash-completion/completions/quorate
/usr/share/fish/vendor_completions.d/quorate.fish
/usr/share/zsh/site-functions/_quorate
/usr/share/quorate
%doc /usr/share/man/man8/*
%doc /usr/share/doc/quorate
