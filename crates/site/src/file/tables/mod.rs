//! The tables of the site file as plain data. Each service checks and interprets its own.

pub mod accounts;
pub mod address;
pub mod backup;
pub mod defaults;
pub mod entrances;
pub mod fencing;
pub mod galera;
pub mod notify;
pub mod other_site;
pub mod rabbitmq;
pub mod security;
pub mod service;
pub mod sizes;
pub mod storage;
pub mod watch;
