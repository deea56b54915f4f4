//! Tells the site's owner of its problems.

mod channel;
mod message;

use std::path::Path;
use std::time::Duration;

use quorate_core::api::notice::Notices;
use quorate_core::api::service::{Finding, Record};
use quorate_node::clock;
use quorate_probe::settings::Notify;
use quorate_status::causes;
use quorate_status::picture::Picture;
use quorate_status::services::Reports;

use crate::board::{Board, Place};
use crate::cluster::{self, View};
use crate::decide::notices::{Tracker, key};
use channel::Channel;
use message::Message;

const EVERY: Duration = Duration::from_secs(5);
const HEARTBEAT_EVERY: Duration = Duration::from_secs(60);
/// It has what was sent without quorum, until the cluster can be told.
const FILE: &str = "/var/lib/quorate-watch/notices";

/// Follows the problems for one channel, so that a channel that hangs delays no other.
struct Sender {
    board: &'static Board,
    channel: Channel<'static>,
    tracker: Tracker,
    told: Notices,
}

pub(crate) fn start(board: &'static Board, settings: &'static Notify) {
    for channel in Channel::all(settings) {
        let stored =
            std::fs::read(Path::new(FILE).with_extension(channel.name())).unwrap_or_default();
        let mut sender = Sender {
            board,
            channel,
            tracker: Tracker::default(),
            told: minicbor::decode(&stored).unwrap_or_default(),
        };
        board.task(channel.task(), EVERY, move || {
            sender.round().map(|()| Vec::new())
        });
    }
    if let Some(url) = &settings.heartbeat {
        let has_quorum = || board.view().is_some_and(|view| view.local.has_quorum);
        board.task("heartbeat", HEARTBEAT_EVERY, move || {
            if has_quorum() {
                channel::fetch(url)
            } else {
                Ok(())
            }
            .map(|()| Vec::new())
        });
    }
}

impl Sender {
    /// A host that is cut off from the cluster can still see that clients are served. The others then have a quorum, and tell.
    fn sees_service_elsewhere(&self, view: &View) -> bool {
        let notes = self.board.notes();
        !view.local.has_quorum
            && notes
                .findings
                .iter()
                .any(|((_, place), finding)| *place != Place::Instance && Finding::answers(finding))
    }

    fn round(&mut self) -> Result<(), String> {
        let Some(view) = self.board.view() else {
            return Ok(());
        };
        let (picture, now_ms, own) = (
            Picture::new(&view.state, &view.local),
            clock::wall_ms(),
            &view.local.name,
        );
        let shared = view
            .state
            .services
            .as_ref()
            .and_then(|history| history.notices.clone())
            .unwrap_or_default();
        self.told.merge(&shared);
        let causes = if self.sees_service_elsewhere(&view) {
            Vec::new()
        } else {
            let network = Reports::of(&view.state, &view.local).network();
            causes::all(&view.state, &picture, &network)
        };
        self.tracker
            .observe(causes, view.local.has_quorum, &self.told, now_ms);
        let is_in_contact = |name: &str| {
            view.local
                .peers
                .iter()
                .any(|peer| peer.name.0 == name && peer.has_contact)
        };
        let rank = picture
            .nodes
            .iter()
            .filter(|node| node.name < *own && is_in_contact(&node.name))
            .count()
            .try_into()
            .unwrap_or(0);
        // A later host could not learn what an earlier one has sent.
        let can_share = view.local.has_quorum
            && view.state.level >= Record::Notices(Notices::default()).level();
        let items = self
            .tracker
            .due(self.channel.name(), &self.told, own, rank, now_ms);
        let result = match items.is_empty() || rank > 0 && !can_share {
            true => Ok(()),
            false => Message::of(
                &view.state.cluster,
                own,
                items,
                self.channel.takes_digests(),
            )
            .into_iter()
            .try_for_each(|message| self.deliver(&view, &message)),
        };
        self.share(&view, &shared);
        result
    }

    fn deliver(&mut self, view: &View, message: &Message) -> Result<(), String> {
        self.channel.send(message)?;
        eprintln!("Sent by {}: {}", self.channel.name(), message.subject());
        let sent = Notices(
            message
                .items
                .iter()
                .map(|item| {
                    (
                        key(self.channel.name(), &item.cause.key),
                        item.notice.clone(),
                    )
                })
                .collect(),
        );
        self.told.merge(&sent);
        cluster::record(self.board, view, Record::Notices(sent));
        // A full disk must not keep its own warning from being sent.
        let _ = crate::host::replace_file(
            &Path::new(FILE).with_extension(self.channel.name()),
            &minicbor::to_vec(&self.told).unwrap_or_default(),
        );
        Ok(())
    }

    /// Tells the cluster what it has missed.
    fn share(&self, view: &View, shared: &Notices) {
        let mut merged = shared.clone();
        merged.merge(&self.told);
        if merged != *shared && view.local.has_quorum {
            cluster::record(self.board, view, Record::Notices(merged));
        }
    }
}

/// Sends a test message on each channel, and the heartbeat. Returns each one's name and result.
pub fn test(settings: &Notify, site: &str, host: &str) -> Vec<(&'static str, Result<(), String>)> {
    let message = Message {
        site: site.to_owned(),
        host: host.to_owned(),
        items: Vec::new(),
    };
    let channels = Channel::all(settings)
        .into_iter()
        .map(|channel| (channel.name(), channel.send(&message)));
    channels
        .chain(
            settings
                .heartbeat
                .iter()
                .map(|url| ("heartbeat", channel::fetch(url))),
        )
        .collect()
}
