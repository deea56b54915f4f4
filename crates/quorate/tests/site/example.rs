//! `examples/galera-site/rendered` is what `quorate render` writes. `UPDATE_DOCS=1` rewrites it.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::site::quorate;

const PLACEHOLDERS: &str = r#"
"fencing" = "BmcPassword"
"mariadb.root" = "RootPassword"
"mariadb.app" = "DatabasePassword"
"rabbitmq.cookie" = "ErlangCookie"
"rabbitmq.password" = "BrokerPassword"
"watch.password" = "ProbePassword"
"database.admin" = "AdminPassword"
"#;

/// The text of each file below `root`, by its relative path.
fn tree(root: &Path) -> BTreeMap<PathBuf, String> {
    let (mut files, mut directories) = (BTreeMap::new(), vec![root.to_owned()]);
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else {
                let text = fs::read_to_string(&path).unwrap();
                files.insert(path.strip_prefix(root).unwrap().to_owned(), text);
            }
        }
    }
    files
}

#[test]
fn the_rendered_galera_example_is_current() {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/galera-site");
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    fs::copy(example.join("site.toml"), here.join("site.toml")).unwrap();
    let secrets = here.join("site.secrets.toml");
    fs::write(&secrets, PLACEHOLDERS).unwrap();
    fs::set_permissions(&secrets, fs::Permissions::from_mode(0o600)).unwrap();
    for line in ["check --no-host site.toml", "render site.toml rendered"] {
        let output = quorate(here, line);
        assert!(output.status.success(), "{output:?}");
    }
    assert_eq!(
        fs::read_to_string(&secrets).unwrap(),
        PLACEHOLDERS,
        "a secret was generated: give it a placeholder"
    );

    let (rendered, stored) = (tree(&here.join("rendered")), example.join("rendered"));
    if std::env::var_os("UPDATE_DOCS").is_some() {
        let _ = fs::remove_dir_all(&stored);
        for (name, text) in &rendered {
            let path = stored.join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
    }
    let stored = tree(&stored);
    for name in rendered.keys().chain(stored.keys()) {
        assert_eq!(
            stored.get(name),
            rendered.get(name),
            "{} is stale: run this test with UPDATE_DOCS=1",
            name.display()
        );
    }
}
