//! What more than one service needs: the names by which they refer to each other, and the questions that they ask each other.
//!
//! A module that has a service's name is that service's interface. No service imports another, and nothing here imports a service.

pub mod address;
pub mod backup;
pub mod connections;
pub mod fencing;
pub mod galera;
pub mod haproxy;
pub mod keystone;
pub mod mariadb;
pub mod memcached;
pub mod other_site;
pub mod rabbitmq;
pub mod security;
pub mod shared_disk;
pub mod watch;
pub mod watchdog;
