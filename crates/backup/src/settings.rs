//! The server's settings and limits that a backup or a replay needs.

use std::collections::BTreeMap;

use quorate_mariadb::statement::{literal, quoted};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::Result;
use crate::server::Server;

/// The variables that change what a statement creates, and that neither the log nor `backup-my.cnf` has.
const VARIABLES: &[&str] = &[
    "lower_case_table_names",
    "character_set_server",
    "collation_server",
    "default_storage_engine",
    "enforce_storage_engine",
    "explicit_defaults_for_timestamp",
    "old_mode",
    "old_passwords",
    "automatic_sp_privileges",
    "div_precision_increment",
    "group_concat_max_len",
    "max_heap_table_size",
    "mysql56_temporal_format",
    "thread_stack",
    "aria_block_size",
    "aria_page_checksum",
    "ft_min_word_len",
    "ft_max_word_len",
    "innodb_compression_algorithm",
    "innodb_compression_default",
    "innodb_default_row_format",
    "innodb_file_per_table",
    "innodb_ft_enable_stopword",
    "innodb_ft_min_token_size",
    "innodb_ft_max_token_size",
];
/// The plugins that tables and accounts can depend on.
const PLUGINS: &str = "SELECT DISTINCT plugin_library FROM information_schema.plugins WHERE plugin_status = 'ACTIVE' AND plugin_library IS NOT NULL \
    AND (plugin_type IN ('STORAGE ENGINE', 'AUTHENTICATION', 'FTPARSER', 'DATA TYPE', 'FUNCTION') OR plugin_name LIKE 'provider%') ORDER BY 1";
/// Linux's default for `fs.nr_open`.
const OPEN_FILES: u64 = 1 << 20;

/// The settings as server options.
pub fn read(server: &mut Server) -> Result<BTreeMap<String, String>> {
    let columns =
        Vec::from_iter(VARIABLES.iter().map(|it| format!("@@global.{it} AS {it}"))).join(", ");
    let mut options = server.0.record(&format!("SELECT {columns} /*M!110200 , @@global.character_set_collations AS character_set_collations */"), crate::server::QUERY_LIMIT)?;
    options.insert(
        "plugin_load_add".to_owned(),
        server.query(PLUGINS)?.concat().join(";"),
    );
    options.retain(|name, value| {
        !value.is_empty() || ["old_mode", "character_set_collations"].contains(&name.as_str())
    });
    Ok(options)
}

/// Changes a running server, as far as that is possible. A setting that needs a restart gets a new base backup.
pub fn change(server: &mut Server, wanted: &BTreeMap<String, String>) -> Result {
    for library in wanted
        .get("plugin_load_add")
        .iter()
        .flat_map(|it| it.split(';'))
    {
        let _ = server.query(&format!(
            "EXECUTE IMMEDIATE CONCAT('INSTALL SONAME ', QUOTE({}))",
            literal(library)
        ));
    }
    server.query("SET GLOBAL enforce_storage_engine = NULL")?;
    for (name, value) in wanted {
        let value = if value.parse::<u64>().is_ok() {
            value.clone()
        } else {
            literal(value)
        };
        let _ = server.query(&format!("SET GLOBAL {} = {value}", quoted(name)));
    }
    Ok(())
}

/// `mariadb-backup` keeps every table and partition open. Raises this process's limit as far as it may, and returns the option for a tool.
pub fn open_files_option() -> String {
    let permitted = getrlimit(Resource::Nofile)
        .maximum
        .unwrap_or(OPEN_FILES)
        .min(OPEN_FILES);
    let is_set = |limit: &u64| {
        setrlimit(
            Resource::Nofile,
            Rlimit {
                current: Some(*limit),
                maximum: Some(*limit),
            },
        )
        .is_ok()
    };
    format!(
        "--open-files-limit={}",
        [OPEN_FILES, permitted]
            .into_iter()
            .find(is_set)
            .unwrap_or(permitted)
    )
}
