//! The settings and units of the OpenStack services.

use std::fmt::Write as _;

use super::File;
use crate::catalog::{KEYSTONE, Recipe};
use crate::quote;
use crate::secrets::{BROKER_PASSWORD, Secrets};
use crate::site::{Queues, Site};

/// The region of the endpoints in Keystone's catalog.
pub const REGION: &str = "RegionOne";

/// The Keystone user that is created with a service.
pub fn identity_user(recipe: &Recipe) -> &'static str {
    match recipe.name {
        KEYSTONE => "admin",
        name => name,
    }
}

/// The units of a service, its API first.
pub fn units_of(site: &Site, recipe: &Recipe) -> Vec<String> {
    let prefix = site.distribution().service_unit_prefix;
    let units = std::iter::once(&recipe.api_unit).chain(recipe.daemons);
    units.map(|unit| format!("{prefix}{unit}")).collect()
}

pub fn files(site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
    let (mut files, running) = (Vec::new(), site.running_services());
    for name in site.services.keys() {
        let mut text = connections(site, secrets, name);
        let mut restarts = Vec::new();
        if let Some(recipe) = running.iter().find(|recipe| recipe.name == name) {
            restarts = units_of(site, recipe);
            files.extend(units(site, recipe, host));
            if recipe.name == KEYSTONE {
                files.push(client_environment(site, secrets));
            } else {
                text += &service_account(site, secrets, recipe, host);
            }
        }
        let path = format!("/etc/{name}/{name}.conf.d/50-quorate.conf");
        let file = File::new(path, &text).readable_by(name);
        files.push(File { restarts, ..file });
    }
    files
}

/// How a service reaches the database, the brokers and the cache, and how it behaves when one fails.
fn connections(site: &Site, secrets: &Secrets, name: &str) -> String {
    let rabbitmq = &site.rabbitmq;
    let (user, password) = (&rabbitmq.user, secrets.get(BROKER_PASSWORD));
    let (user, password) = (quote::url(user), quote::url(password));
    let broker = |host| format!("{user}:{password}@{}:5672", site.address_of(host));
    let brokers: Vec<String> = site.brokers().into_iter().map(broker).collect();
    let mut text = format!(
        "[DEFAULT]\ntransport_url = rabbit://{}/{}\n",
        brokers.join(","),
        quote::url(&rabbitmq.vhost)
    );
    let databases = site.databases_of(name);
    let api = databases.iter().find(|d| **d == format!("{name}_api"));
    for (section, database) in [("database", databases.first()), ("api_database", api)] {
        let Some(database) = database else { continue };
        let _ = write!(
            text,
            "\n[{section}]
connection = mysql+pymysql://{name}:{}@{}/{database}?connect_timeout=5
# Wait for the database at start-up, and replace connections before HAProxy closes them.
max_retries = -1
retry_interval = 2
connection_recycle_time = 3600
",
            quote::url(secrets.database(name)),
            site.virtual_address(),
        );
    }
    let queues = match rabbitmq.queues {
        Queues::Quorum => "rabbit_quorum_queue",
        Queues::Mirrored => "rabbit_ha_queues",
    };
    let _ = write!(
        text,
        "
[oslo_messaging_rabbit]
{queues} = true
amqp_durable_queues = true
# Notice a dead broker within seconds, and try the next one at once.
heartbeat_timeout_threshold = 15
kombu_reconnect_delay = 0.5
rabbit_interval_max = 2

# Caches share nothing, so each controller uses its own.
[cache]
enabled = true
backend = oslo_cache.memcache_pool
memcache_servers = localhost:11211

[keystone_authtoken]
memcached_servers = localhost:11211
"
    );
    text
}

/// Continues `[keystone_authtoken]`.
fn service_account(site: &Site, secrets: &Secrets, recipe: &Recipe, host: &str) -> String {
    let (name, url) = (recipe.name, identity_url(site));
    let account = format!(
        "auth_type = password\nauth_url = {url}\nregion_name = {REGION}\nproject_name = service\nproject_domain_name = Default\n\
         username = {name}\nuser_domain_name = Default\npassword = {}\n",
        quote::oslo(secrets.identity(name))
    );
    format!(
        "www_authenticate_uri = {url}\nhttp_connect_timeout = 10\n{account}\n[placement]\n{account}\n\
         [conductor]\nworkers = {}\n\n[DEFAULT]\nhost = {host}\nmy_ip = {}\n",
        workers(site, recipe),
        site.address_of(host),
    )
}

fn identity_url(site: &Site) -> String {
    format!("http://{}:5000/v3", site.virtual_address())
}

fn workers(site: &Site, recipe: &Recipe) -> u16 {
    site.services[recipe.name].workers.map_or(2, Into::into)
}

/// The variables for the `openstack` command.
fn client_environment(site: &Site, secrets: &Secrets) -> File {
    let text = format!(
        "export OS_AUTH_URL={}\nexport OS_IDENTITY_API_VERSION=3\nexport OS_REGION_NAME={REGION}\nexport OS_PROJECT_NAME=admin\n\
         export OS_PROJECT_DOMAIN_NAME=Default\nexport OS_USERNAME=admin\nexport OS_USER_DOMAIN_NAME=Default\nexport OS_PASSWORD={}\n",
        identity_url(site),
        quote::shell(secrets.identity("admin"))
    );
    File {
        mode: 0o600,
        ..File::new("/etc/quorate/admin-openrc", &text)
    }
}

/// The API listens on the host's own address, because HAProxy has the same port on the virtual one.
fn units(site: &Site, recipe: &Recipe, host: &str) -> Vec<File> {
    let units = units_of(site, recipe);
    let api = format!(
        r#"[Unit]
Description=OpenStack {unit}
After=network.target

[Service]
User={name}
Group={name}
WorkingDirectory=~
RuntimeDirectory=lock/{name}
RuntimeDirectoryPreserve=yes
LogsDirectory={name}
LimitNOFILE=65535
ExecStart={uwsgi} --plugins python3 --http-socket {address}:{port} --wsgi-file {script} \
    --master --lazy-apps --need-app --die-on-term --enable-threads --processes {workers} \
    --buffer-size 65535 --add-header "Connection: close" --disable-logging
TimeoutStopSec=15
"#,
        unit = recipe.api_unit,
        name = recipe.name,
        uwsgi = site.distribution().uwsgi,
        address = site.address_of(host),
        port = recipe.port,
        script = recipe.wsgi_script,
        workers = workers(site, recipe),
    );
    let path = format!("/etc/systemd/system/{}.service", units[0]);
    let mut files = vec![File::new(path, &api).restarting(&units[0])];
    // A daemon reports readiness only after it reaches the database, which can take long after a full outage.
    // The package's `--config-file` would make the main file override the settings directory.
    for (unit, program) in units[1..].iter().zip(recipe.daemons) {
        let text = format!(
            "[Service]\nType=simple\nRuntimeDirectoryPreserve=yes\nLogsDirectory={}\nExecStart=\nExecStart=/usr/bin/{program}\n",
            recipe.name
        );
        files.push(File::drop_in(unit, &text));
    }
    files
}
