//! With a real browser, terminal, Prometheus and shells.

mod browser;
mod page;
mod prometheus;
mod site;
mod terminal;
