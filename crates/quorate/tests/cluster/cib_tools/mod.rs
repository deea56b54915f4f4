//! `cibadmin`, `crm_diff`, `crm_verify`, `crm_ticket` and `CIB_file`, against real daemons and Pacemaker's own tools.

mod beside_pacemaker;
mod drbd;
mod files;
mod live;

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::cluster::daemons::{Node, single, where_is};

/// Every kind of object. `DIR` stands for the test's directory.
const CONFIGURATION: &str = "\
node n1 attributes rack=a
# The application.
primitive a   ocf:heartbeat:Dummy params state=DIR/a meta target-role=Started op monitor interval=10s
primitive b   ocf:heartbeat:Dummy params rule #uname eq n1 state=DIR/b
rsc_template dummy   ocf:heartbeat:Dummy
primitive c   @dummy params state=DIR/c
primitive f   stonith:fence_dummy params password=tiger pcmk_host_list=n1 meta target-role=Stopped
# These two move together.
group g   b c
location l   a rule 50: #uname eq n1 and date lt 2999-01-01
order o   Optional: a ( g )
colocation co   10: g a
rsc_ticket t   site: g loss-policy=stop
tag both   a g
fencing_topology   n1: f
alert mail   /bin/true to root
role reader   read xpath:/cib
acl_target bob   reader
# A lab.
property   stonith-enabled=false
rsc_defaults   resource-stickiness=1
op_defaults   timeout=60s
";

/// A shell on a node, with the tools first in its `PATH`.
struct Shell<'a> {
    node: &'a Node,
    programs: PathBuf,
}

/// How a script ended.
#[derive(Debug)]
struct Ended {
    code: i32,
    out: String,
    err: String,
}

impl<'a> Shell<'a> {
    fn on(node: &'a Node) -> Self {
        let programs = node.root.join("bin");
        fs::create_dir_all(&programs).unwrap();
        for name in node.good(&["tool", "--list"]).lines().chain(["quorate"]) {
            symlink(env!("CARGO_BIN_EXE_quorate"), programs.join(name)).unwrap();
        }
        Self { node, programs }
    }

    fn run(&self, script: &str) -> Ended {
        let quorate = self.node.command(&[]);
        let variables = quorate
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?)));
        let output = Command::new("bash")
            .args(["-e", "-o", "pipefail", "-c", script])
            .envs(variables)
            .env("PATH", format!("{}:/usr/bin:/bin", self.programs.display()))
            .current_dir(&self.node.root)
            .stdin(Stdio::null())
            .output()
            .unwrap();
        Ended {
            code: output.status.code().unwrap(),
            out: String::from_utf8(output.stdout).unwrap(),
            err: String::from_utf8(output.stderr).unwrap(),
        }
    }

    /// The output of a script that must succeed.
    #[track_caller]
    fn good(&self, script: &str) -> String {
        let ended = self.run(script);
        assert_eq!(ended.code, 0, "{script}: {}{}", ended.out, ended.err);
        ended.out
    }

    /// The script must fail with this exit code and mention `what`.
    #[track_caller]
    fn fails(&self, script: &str, code: i32, what: &str) {
        let ended = self.run(script);
        assert!(
            ended.code == code && ended.err.contains(what),
            "{script}: {ended:?}"
        );
    }

    fn configuration(&self) -> String {
        self.good("quorate show --secrets")
    }
}

fn is_installed(paths: &[&str]) -> bool {
    let missing = paths.iter().find(|path| !Path::new(path).exists());
    missing
        .inspect(|path| eprintln!("SKIPPED: this test needs {path}"))
        .is_none()
}

/// One daemon with [`CONFIGURATION`], on which its resources run.
fn configured(root: &Path) -> Option<Node> {
    if !is_installed(&["/usr/lib/ocf/resource.d/heartbeat/Dummy"]) {
        return None;
    }
    let node = single(root);
    let file = root.join("cluster.crm");
    fs::write(&file, CONFIGURATION.replace("DIR", root.to_str().unwrap())).unwrap();
    node.good(&["apply", file.to_str().unwrap(), "--yes", "--no-host"]);
    node.good(&["tool", "crm_ticket", "-t", "site", "--grant", "--force"]);
    node.until("a and c started", |s| {
        where_is(s, "a").and(where_is(s, "c")).is_some()
    });
    Some(node)
}
