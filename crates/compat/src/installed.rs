//! The agents that are installed on this host.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use quorate_agents::Surroundings;

/// The resource classes that Quorate runs.
pub const CLASSES: [&str; 5] = ["ocf", "lsb", "service", "stonith", "systemd"];

const UNIT_DIRECTORIES: [&str; 4] = [
    "/etc/systemd/system",
    "/run/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
];

/// An agent's full name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Agent {
    /// One of [`CLASSES`].
    pub class: String,
    /// Only for the class `ocf`.
    pub provider: Option<String>,
    /// The agent's type.
    pub name: String,
}

impl Agent {
    /// Reads `ocf:PROVIDER:TYPE` or `CLASS:TYPE`.
    pub fn parse(spec: &str) -> Option<Self> {
        let (class, rest) = spec.split_once(':')?;
        let (provider, name) = match class {
            "ocf" => rest.split_once(':').map(|(p, name)| (Some(p), name))?,
            _ => (None, rest),
        };
        (CLASSES.contains(&class) && !name.is_empty()).then(|| Self {
            class: class.to_owned(),
            provider: provider.map(str::to_owned),
            name: name.to_owned(),
        })
    }

    /// Its metadata as XML.
    pub fn metadata(&self) -> Result<String, String> {
        quorate_agents::metadata(&self.class, self.provider.as_deref(), &self.name)
            .map(|text| text.to_string())
            .map_err(|error| error.to_string())
    }
}

impl std::fmt::Display for Agent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.provider {
            Some(provider) => write!(f, "{}:{provider}:{}", self.class, self.name),
            None => write!(f, "{}:{}", self.class, self.name),
        }
    }
}

/// The OCF providers; with `agent`, only those that have it.
pub fn providers(agent: Option<&str>) -> BTreeSet<String> {
    let root = Surroundings::default().ocf_root.join("resource.d");
    entries(&root, |path| match agent {
        Some(agent) => is_program(&path.join(agent)),
        None => path.is_dir(),
    })
}

/// The agents of a class; for `ocf` those of one provider or of all.
pub fn agents(class: &str, provider: Option<&str>) -> BTreeSet<String> {
    let host = Surroundings::default();
    let stems = |directory: &Path, suffix: &'static str| {
        let names = entries(directory, Path::is_file).into_iter();
        names.filter_map(move |name| name.strip_suffix(suffix).map(str::to_owned))
    };
    match class {
        "ocf" => {
            let root = host.ocf_root.join("resource.d");
            let all = providers(None).into_iter();
            all.filter(|name| provider.is_none_or(|wanted| wanted == name))
                .flat_map(|name| entries(&root.join(name), is_program))
                .collect()
        }
        "lsb" => entries(&host.init_scripts, is_program),
        "systemd" => UNIT_DIRECTORIES
            .iter()
            .flat_map(|directory| stems(Path::new(directory), ".service"))
            .collect(),
        "service" => &agents("lsb", None) | &agents("systemd", None),
        "stonith" => {
            let mut all = entries(&host.fence_agents, is_program);
            all.retain(|name| name.starts_with("fence_"));
            let scripts = entries(&host.stonith_plugins.join("external"), is_program);
            all.extend(scripts.iter().map(|name| format!("external/{name}")));
            let compiled = stems(&host.stonith_plugins.join("stonith2"), ".so");
            // These two only load other agents.
            all.extend(compiled.filter(|name| name != "external" && name != "rhcs"));
            all
        }
        _ => BTreeSet::new(),
    }
}

fn is_program(path: &Path) -> bool {
    let file = path.metadata();
    file.is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

/// The names in a directory and its counterparts on other distributions, without hidden ones. A missing directory has none.
fn entries(directory: &Path, is_wanted: impl Fn(&Path) -> bool) -> BTreeSet<String> {
    let directories = quorate_agents::installed::candidates(directory).into_iter();
    let all = directories.flat_map(std::fs::read_dir).flatten().flatten();
    all.filter(|entry| is_wanted(&entry.path()))
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(|name| !name.starts_with('.'))
        .collect()
}
