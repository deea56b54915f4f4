//! Resources that need the kernel's distributed lock manager (DLM), which gets its membership from Corosync.

use super::Linter;
use super::view::View;
use crate::diag::{Code, Diagnostic};

const SINGLE_WRITER: &str = "use a file system that one node mounts at a time (XFS, ext4) and export it with NFS if several nodes need it";
const SYSTEM_ID: &str =
    "activate the volume group on one node at a time: LVM-activate with `vg_access_mode=system_id`";
const NO_DLM: &str =
    "remove it and the resources that depend on it, or keep this cluster on Pacemaker and Corosync";

impl Linter<'_> {
    pub(super) fn corosync(&mut self) {
        let mut found = Vec::new();
        let has_dlm = self.views.iter().any(is_dlm);
        for view in self.views.iter().filter(|view| !view.is_template) {
            let Some((what, help)) = need(view, has_dlm) else {
                continue;
            };
            let id = &view.primitive.id;
            let message = format!("`{id}` needs Corosync, which Quorate replaces");
            let diagnostic = Diagnostic::new(Code::NeedsCorosync, message)
                .at(
                    self.spans.near(id, "class"),
                    format!("{what} cannot start here"),
                )
                .because("the distributed lock manager (DLM) gets its membership from Corosync")
                .help(help);
            found.push(diagnostic.about(id));
        }
        self.found.append(&mut found);
    }
}

/// The agent's name, or the unit's without its suffix.
fn name<'a>(view: &View<'a>) -> &'a str {
    view.agent_type().trim_end_matches(".service")
}

fn is_dlm(view: &View<'_>) -> bool {
    matches!(
        (view.class(), name(view)),
        ("ocf", "controld") | ("systemd" | "service" | "lsb", "dlm")
    )
}

/// What needs Corosync, and the alternative.
fn need(view: &View<'_>, has_dlm: bool) -> Option<(&'static str, &'static str)> {
    let value = |name| view.parameter(name)?.value.as_deref();
    Some(match (view.class(), name(view)) {
        _ if is_dlm(view) => ("DLM", NO_DLM),
        // The OCF agent supports DLM only. The unit and LVM-activate also work with sanlock.
        ("ocf", "lvmlockd") => ("lvmlockd with DLM", SYSTEM_ID),
        ("systemd" | "service", "lvmlockd") if has_dlm => ("lvmlockd with DLM", SYSTEM_ID),
        ("ocf", "clvm" | "clvmd") => ("clvmd", SYSTEM_ID),
        ("ocf", "LVM-activate") => match value("vg_access_mode")? {
            "clvmd" => ("clvmd", SYSTEM_ID),
            "lvmlockd" if has_dlm => ("lvmlockd with DLM", SYSTEM_ID),
            _ => return None,
        },
        ("ocf", "o2cb") => ("OCFS2", SINGLE_WRITER),
        ("ocf", "Filesystem") => {
            let mut options = value("options").unwrap_or_default().split(',');
            match value("fstype")?.to_ascii_lowercase().as_str() {
                _ if options.any(|option| option == "lockproto=lock_nolock") => return None,
                "gfs" | "gfs2" => ("GFS2", SINGLE_WRITER),
                "ocfs2" => ("OCFS2", SINGLE_WRITER),
                _ => return None,
            }
        }
        _ => return None,
    })
}
