//! Debian packages: `quorate`, and `quorate-compat` with Pacemaker's names for those who want them in /usr/sbin.

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::tree::{self, put};
use super::{Release, STAGE, output};

const APACHE: &str = "/usr/share/common-licenses/Apache-2.0";

pub fn main_package(release: &Release) -> io::Result<PathBuf> {
    let root = Path::new(STAGE).join("quorate");
    tree::lay_out(&root, &release.program, &tree::DEBIAN)?;
    // An operator's workstation runs it without root, and Debian gives only root /usr/sbin in PATH.
    fs::create_dir_all(root.join("usr/bin"))?;
    symlink("../sbin/quorate", root.join("usr/bin/quorate"))?;
    let architecture = output(Command::new("dpkg").arg("--print-architecture"))?;
    let fields = format!(
        "Depends: libc6 (>= 2.{}), {}passwd, kmod, iproute2, dbus\n\
         Recommends: resource-agents | resource-agents-base, resource-agents | resource-agents-extra\n\
         Suggests: fence-agents | fence-agents-base, cluster-glue, ipmitool\n\
         Description: high-availability cluster manager\n \
         One daemon for membership, fencing, resource management and the tools around\n \
         them. It runs OCF agents, systemd units and fence agents unchanged.\n",
        release.glibc,
        if release.needs_libgcc {
            "libgcc-s1, "
        } else {
            ""
        },
    );
    build(release, "quorate", &architecture, "packaging/deb", &fields)
}

/// All of Pacemaker's names: agents that reset PATH call them there.
pub fn compat_package(release: &Release) -> io::Result<PathBuf> {
    let root = Path::new(STAGE).join("quorate-compat");
    let (programs, pages) = (root.join("usr/sbin"), root.join("usr/share/man/man8"));
    fs::create_dir_all(&programs)?;
    fs::create_dir_all(&pages)?;
    for name in output(Command::new(&release.program).args(["tool", "--list"]))?.lines() {
        symlink("quorate", programs.join(name))?;
        // In a section of its own, because Corosync's pages may stay installed.
        symlink(
            "quorate-tool.8.gz",
            pages.join(format!("{name}.8quorate.gz")),
        )?;
    }
    let fields = format!(
        "Depends: quorate (>= {})\nConflicts: pacemaker, pacemaker-cli-utils, crmsh\n\
         Description: Pacemaker-compatible command-line tools for Quorate\n \
         Provides crm, crm_mon, crm_attribute and the other tools for operators, and for\n \
         agents that reset PATH and would not find them in the daemon's own directory.\n",
        release.version
    );
    build(
        release,
        "quorate-compat",
        "all",
        "packaging/deb-compat",
        &fields,
    )
}

/// Adds what Debian requires to the staged files, and packs them. `own` has the maintainer scripts.
fn build(
    release: &Release,
    name: &str,
    architecture: &str,
    own: &str,
    fields: &str,
) -> io::Result<PathBuf> {
    let (
        root,
        Release {
            version,
            maintainer,
            ..
        },
    ) = (Path::new(STAGE).join(name), release);
    let documentation = root.join("usr/share/doc").join(name);
    let copyright = format!(
        "Quorate is offered under the MIT licence, which follows, or under the Apache\nLicense 2.0, which is in {APACHE}.\n\n{}\n{}",
        fs::read_to_string("LICENSE-MIT")?,
        fs::read_to_string("NOTICE")?
    );
    put(&documentation, "copyright", copyright.as_bytes(), 0o644)?;
    let date = output(Command::new("date").args(["-uR"]))?;
    let changelog = format!(
        "quorate ({version}) unstable; urgency=medium\n\n  * See /usr/share/doc/quorate/CHANGELOG.md.\n\n -- {maintainer}  {date}\n"
    );
    put(&documentation, "changelog", changelog.as_bytes(), 0o644)?;
    output(
        Command::new("gzip")
            .arg("-9n")
            .arg(documentation.join("changelog")),
    )?;
    for entry in fs::read_dir(own)? {
        let entry = entry?;
        let (path, mode) = match entry.file_name().to_string_lossy().as_ref() {
            "lintian-overrides" => (format!("usr/share/lintian/overrides/{name}"), 0o644),
            script => (format!("DEBIAN/{script}"), 0o755),
        };
        put(&root, &path, &fs::read(entry.path())?, mode)?;
    }
    let shell = |script: &str| output(Command::new("sh").args(["-ec", script]).current_dir(&root));
    shell(
        "find * -type f ! -path 'DEBIAN/*' -exec md5sum {} + >DEBIAN/md5sums; chmod -R u+rwX,go=rX .",
    )?;
    let size = shell("du -sk . | cut -f1")?;
    let control = format!(
        "Package: {name}\nSource: quorate\nVersion: {version}\nArchitecture: {architecture}\nMaintainer: {maintainer}\n\
         Installed-Size: {size}\nSection: admin\nPriority: optional\n{fields}"
    );
    put(&root, "DEBIAN/control", control.as_bytes(), 0o644)?;
    let file = Path::new("target").join(format!("{name}_{version}_{architecture}.deb"));
    output(
        Command::new("dpkg-deb")
            .args(["--root-owner-group", "--build"])
            .arg(root)
            .arg(&file),
    )?;
    Ok(file)
}
