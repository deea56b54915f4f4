//! The files of the suite with statements that Galera replicates wrongly or slowly, whatever its settings.

/// One row of the table in the limits page.
#[derive(Debug)]
pub struct Limit {
    /// The words by which that page names the statement.
    pub statement: &'static str,
    /// The files that have it, without `.test`.
    pub files: &'static [&'static str],
}

/// All that are known.
#[rustfmt::skip]
pub const LIMITS: &[Limit] = &[
    Limit {
        statement: "`ALTER TABLE … DISCARD TABLESPACE`",
        files: &[
            "innodb/101_compatibility", "innodb/alter_missing_tablespace", "innodb/autoinc_import", "innodb/full_crc32_import",
            "innodb/import_bugs", "innodb/import_cfg", "innodb/import_cfg_corrupt", "innodb/import_corrupted",
            "innodb/import_hidden_fts", "innodb/import_hidden_fts_debug", "innodb/import_update_stats",
            "innodb/innodb-alter-timestamp", "innodb/innodb-wl5522-1", "innodb/instant_alter_extend",
            "innodb/instant_alter_import", "main/mdl_sync",
        ],
    },
    Limit {
        statement: "A schema change in a session that has changed a setting",
        files: &[
            "innodb/alter_key_block_size-11757", "innodb/create_select", "innodb/innodb-32k-crash",
            "innodb/instant_alter_rollback", "main/function_defaults", "main/merge", "main/partition",
            "main/partition_alter",
        ],
    },
    Limit {
        statement: "`unique_checks = 0` and `foreign_key_checks = 0`",
        files: &["innodb/insert_into_empty"],
    },
    Limit {
        statement: "`RAND()`, `UUID()` or `NOW(6)`",
        files: &["main/alter_table_online_debug", "main/long_unique_bugs"],
    },
    Limit {
        statement: "A schema change that the writer refuses",
        files: &[
            "main/alter_table", "main/create", "main/flush_read_lock", "main/information_schema_db", "main/lock_sync",
            "main/multi_update", "main/opt_trace_security", "main/show_bad_definer-5553", "main/timeout", "main/view_grant",
        ],
    },
    Limit {
        statement: "`CREATE OR REPLACE TABLE … SELECT` that fails",
        files: &["main/create_or_replace"],
    },
    Limit {
        statement: "`CREATE VIEW` while another session",
        files: &["main/information_schema_tables"],
    },
    Limit {
        statement: "`ALTER FUNCTION`",
        files: &[
            "main/ps_missed_cmds", "main/ps_missed_cmds_bin_prot", "main/sp", "main/sp-anchor-row-type-cursor", "main/sp-error",
            "main/sp-lock", "main/sp-security", "main/sp_sync",
        ],
    },
    Limit {
        statement: "An `INSERT` through a view",
        files: &["main/sp-group"],
    },
    Limit {
        statement: "A routine's name in another character set",
        files: &["main/information_schema_parameters"],
    },
    Limit {
        statement: "`UPDATE` or `DELETE` of many rows in a table without a key",
        files: &[
            "innodb/undo_leak", "innodb/undo_leak_fail", "main/ctype_big5", "main/ctype_eucjpms", "main/ctype_euckr",
            "main/ctype_gb2312", "main/ctype_gbk", "main/ctype_ujis", "main/delete_use_source",
        ],
    },
];
