//! Real daemons on loopback: they form a cluster, elect, survive kill -9 of one and of all, refuse what is broken.

mod bad_days;
mod by_hand;
mod capacity;
mod changes;
mod cib_tools;
mod command_line;
mod console;
mod crm_shell;
mod daily;
mod drills;
mod fencing;
mod input_files;
mod life;
mod monitoring;
mod on_paper;
mod recovery;
mod remote;
mod running;
mod security;
mod settings;
mod takeover;
mod upgrade;

use quorate_e2e::daemons;
