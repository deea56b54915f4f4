//! The names of Galera's resources, files and marks.

/// The name of the resource, and of HAProxy's section.
pub const RESOURCE: &str = "galera";
/// The resource that makes one server writable.
pub const WRITER: &str = "galera-writer";
pub const DATA_DIRECTORY: &str = "/var/lib/mysql";
/// The mark of a controller whose data directory belongs to this site.
pub const PREPARED: &str = "database";
/// The mark of the controller from which the database is being bootstrapped.
pub const BOOTSTRAPPING: &str = "database.bootstrap";
/// The key in `[mariadb]`.
pub const PROVIDER_OPTIONS: &str = "wsrep_provider_options";
