//! With a real browser, terminal, Prometheus and shells.

mod browser;
mod database;
mod page;
mod prometheus;
mod site;
mod terminal;
