//! Reads the site file and the secrets file, with the checks of every service.

mod secrets;
mod site;
