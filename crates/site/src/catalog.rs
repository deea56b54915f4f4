//! The OpenStack services that `up` can run. Any other service gets its databases and a settings file only.

/// How to run one service.
#[derive(Debug, PartialEq, Eq)]
pub struct Recipe {
    /// The service's name, which is also its system user.
    pub name: &'static str,
    /// Its databases; the first is the main one.
    pub databases: &'static [&'static str],
    /// The unit of its API, without the distribution's prefix.
    pub api_unit: &'static str,
    /// The API's WSGI script.
    pub wsgi_script: &'static str,
    /// The API's port.
    pub port: u16,
    /// The API's path in Keystone's catalog.
    pub path: &'static str,
    /// Its type in Keystone's catalog.
    pub catalog_type: &'static str,
    /// Its other units.
    pub daemons: &'static [&'static str],
    /// Creates its tables, as the service's user. Safe to repeat.
    pub create_schema: &'static str,
}

/// The identity service, which the others need.
pub const KEYSTONE: &str = "keystone";

/// In the order in which they are set up.
pub static RECIPES: [Recipe; 2] = [
    Recipe {
        name: KEYSTONE,
        databases: &["keystone"],
        api_unit: "keystone",
        wsgi_script: "/usr/bin/keystone-wsgi-public",
        port: 5000,
        path: "/v3",
        catalog_type: "identity",
        daemons: &[],
        create_schema: "keystone-manage --log-file /dev/null db_sync",
    },
    Recipe {
        name: "nova",
        databases: &["nova", "nova_api", "nova_cell0"],
        api_unit: "nova-api",
        wsgi_script: "/usr/bin/nova-api-wsgi",
        port: 8774,
        path: "/v2.1",
        catalog_type: "compute",
        daemons: &["nova-conductor"],
        // The cells' URLs are templates that Nova fills from its settings, so they follow a change of password.
        // With `none:`, the cell uses the brokers from the settings.
        // `create_cell` exits with 2 if the cell exists.
        create_schema: "nova-manage api_db sync &&
nova-manage cell_v2 map_cell0 --database_connection '{scheme}://{username}:{password}@{hostname}/nova_cell0?{query}' &&
nova-manage db sync &&
{ nova-manage cell_v2 create_cell --name cell1 --database_connection '{scheme}://{username}:{password}@{hostname}/nova?{query}' \
--transport-url none:///cell1 || [ $? = 2 ]; }",
    },
];
