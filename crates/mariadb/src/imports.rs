//! What `quorate database import` and `quorate up` have in common.

/// The state of an import, as names and values.
pub const TABLE: &str = "mysql.quorate_import";
/// The name of the value that lists the databases which clients must not use yet, with `/` between them.
pub const CLOSED: &str = "closed";
/// Where an import leaves Keystone's key directories.
pub const KEYSTONE_KEYS: &str = "/var/lib/quorate-site/imported-keystone";

/// Where OpenStack records a schema's version, as a table and its column. The newer form is first.
pub const VERSION_TABLES: [(&str, &str); 2] = [
    ("alembic_version", "version_num"),
    ("migrate_version", "version"),
];
/// A script whose arguments are a service and its schema's versions. If the installed service has other ones, it says so.
pub const OTHER_RELEASE: &str = include_str!("other-release.sh");
/// What to do then.
pub const RELEASE_FIX: &str = "upgrade the old cloud to the site's OpenStack release first, one supported step at a time; or build the site on a distribution with the old cloud's release";
