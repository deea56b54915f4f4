//! Runs the link to the second site, and gives it this host's writer and address.

use std::time::Duration;

use quorate_backup::Error;
use quorate_core::api::admin::{Request, Switch};
use quorate_core::api::service::ConditionKind;
use quorate_mariadb::Database;
use quorate_probe::settings::{self, ADDRESS_TICKET};
use quorate_standby::{Host, Site};
use quorate_status::events::Event;

use crate::board::{Board, condition};
use crate::cluster;

/// The resource that `quorate up` makes the writer with.
const WRITER: &str = "galera-writer";

pub fn start(board: &'static Board, other: &'static settings::OtherSite) -> quorate_backup::Result {
    let site: &'static Site = Box::leak(Box::new(Site::new(other, Box::new(Own(board)))?));
    board.notes().second_site = Some(site);
    board.service("link to the second site", move || {
        site.serve().map_err(|error| error.message)
    });
    for address in &other.servers {
        board.spawn("second site", move || site.watch(*address));
    }
    board.spawn("role of the site", move || site.drive());
    board.task("saved transactions", Duration::from_secs(2), move || {
        let saved = |path: &std::path::PathBuf| {
            condition(
                ConditionKind::TransactionsSaved,
                &path.to_string_lossy(),
                "",
            )
        };
        Ok(site.saved_files().iter().map(saved).collect())
    });
    if !other.key_directories.is_empty() {
        board.task("Keystone's keys", Duration::from_secs(15), move || {
            site.copy_keys()
                .map(|()| Vec::new())
                .map_err(|error| error.message)
        });
    }
    Ok(())
}

struct Own(&'static Board);

impl Host for Own {
    fn writer_token(&self) -> Option<String> {
        quorate_ocf::writer_token(WRITER)
    }

    fn set_open(
        &self,
        database: &mut Database,
        is_open: bool,
        patience: Duration,
    ) -> quorate_backup::Result {
        let verb = if is_open { "open" } else { "close" };
        quorate_ocf::set_writer_open(WRITER, database, is_open, patience)
            .map_err(|reason| Error::failed(format!("cannot {verb} the database: {reason}")))
    }

    fn hold_address(&self, is_held: bool) -> bool {
        let Some(address) = self
            .0
            .settings
            .address
            .as_ref()
            .filter(|address| address.is_shared)
        else {
            return true;
        };
        let Some(view) = self.0.view().filter(|view| view.local.has_quorum) else {
            return false;
        };
        if cluster::is_address_elsewhere(&self.0.settings, &view.state) == is_held {
            let switch = if is_held { Switch::On } else { Switch::Off };
            let who = "quorate watch, for the site's role".to_owned();
            // The next round asks again.
            let _ = cluster::ask(
                self.0,
                &Request::Ticket {
                    ticket: ADDRESS_TICKET.to_owned(),
                    switch,
                    who,
                },
            );
            return false;
        }
        view.state.holders_of(&address.resource).next().is_some() == is_held
    }

    fn announce(&self, text: &str) {
        cluster::announce(self.0, Event::SiteRoleChanged, |_| text.to_owned());
    }
}
