//! What the terminal view shows, and what each key does. No I/O.

use std::collections::BTreeSet;

use quorate_client::action::{Action, Preview};
use quorate_client::clock;
use quorate_client::error::Result;
use quorate_status::incidents;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::widgets::TableState;

use super::text;
use crate::offers::{self, Offer};
use crate::panels::Subject;
use crate::{Overview, Resource};

const PAGE: isize = 10;

const HELP: &str = "Up, Down, j, k, PgUp, PgDn   select, or scroll
Tab   nodes or resources     /   filter the resources    Space   fold a group
Enter   the view of the selected node or resource        o   its operations
x   all actions on it        a   problems, with their fixes
h   incidents                i   the site, with switchover and backup
d   the database's running statements, and those that take most time
M   maintenance of the cluster                           q, Esc   close, or quit

On a resource                          On a node
  e   explain where it runs              s   standby, on or off
  s   start        S   stop              n   maintenance, on or off
  r   restart      c   clean up          F   fence
  m   move         b   ban               C   confirm that it is off
  u   clear its moves and bans           P   power on     R   reboot

Every action shows its effect on services and asks first.";

/// The keys of a list of choices. `j` and `k` scroll, `q` closes, and `y` confirms.
const CHOICE_KEYS: &str = "0123456789abcdefghilmoprstuvwxzABCDEFGHIJKLMNOPQRSTUVWXZ";

/// Whether a key stands for an action.
fn is_key_of(key: char, action: &Action) -> bool {
    key == match action {
        Action::Standby { .. } | Action::Start { .. } => 's',
        Action::Maintenance { .. } => 'n',
        Action::Fence { .. } => 'F',
        Action::Confirm { .. } => 'C',
        Action::PowerOn { .. } => 'P',
        Action::Stop { .. } => 'S',
        Action::Restart { .. } => 'r',
        Action::Move { .. } => 'm',
        Action::Ban { .. } => 'b',
        Action::Clear { .. } => 'u',
        Action::Cleanup { .. } => 'c',
        Action::Reboot { .. } => 'R',
        Action::Switchover { .. } | Action::Backup {} => return false,
    }
}

pub enum Input {
    Update(Result<Box<Overview>>),
    Key(KeyEvent),
    /// The outcome of the job with this number.
    Answer(u64, Dialog),
    Resized,
    TerminalClosed,
}

/// Work for the shell.
#[derive(Debug, PartialEq, Eq)]
pub enum Job {
    Explain(String),
    Operations(String),
    Details(Subject),
    Preview(Action),
    /// With the effect that the operator has agreed to.
    Perform(Action, String),
    Quit,
}

#[derive(Debug, Default)]
pub enum Choice {
    #[default]
    None,
    /// `y` performs it, if it still has this effect.
    Confirm(Action, String),
    /// One of [`CHOICE_KEYS`] previews one.
    OneOf(Vec<Action>),
}

/// Text over the tables.
#[derive(Debug, Default)]
pub struct Dialog {
    pub title: String,
    pub text: String,
    pub choice: Choice,
    pub scroll: usize,
}

impl Dialog {
    pub fn text(title: impl Into<String>, text: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            text: text.into(),
            ..Self::default()
        }
    }

    /// A text below a list of actions, each with its key.
    fn offering(
        title: impl Into<String>,
        offers: impl IntoIterator<Item = Offer>,
        text: &str,
    ) -> Self {
        let (mut list, mut actions) = (String::new(), Vec::new());
        for (key, offer) in CHOICE_KEYS.chars().zip(offers) {
            list += &format!("{key}  {}\n", offer.label());
            actions.push(offer.action);
        }
        match actions.is_empty() {
            true => Self::text(title, text),
            false => Self {
                choice: Choice::OneOf(actions),
                ..Self::text(title, format!("{list}\n{text}"))
            },
        }
    }

    pub fn confirm(preview: Preview, action: Action) -> Self {
        Self {
            choice: Choice::Confirm(action, preview.effect.clone()),
            ..Self::text(preview.question, preview.effect)
        }
    }
}

#[derive(Default)]
pub struct Screen {
    /// The last state that the daemon sent.
    pub overview: Option<Box<Overview>>,
    /// Why that is no longer current.
    pub lost: Option<String>,
    pub is_on_nodes: bool,
    pub nodes: TableState,
    pub resources: TableState,
    pub filter: String,
    /// The groups and clones whose members are hidden.
    pub folded: BTreeSet<String>,
    pub is_typing: bool,
    pub dialog: Option<Dialog>,
    /// Only the answer to the latest job is shown.
    pub job_number: u64,
}

impl Screen {
    /// The resources that match the filter, with their members and with what contains them. Without a filter, all that are not folded away.
    pub fn shown_resources(&self) -> Vec<&Resource> {
        let all = self.overview.as_ref().map_or(&[][..], |it| &it.resources);
        let filter = self.filter.to_lowercase();
        let matches = |it: &Resource| {
            [&it.id, &it.kind, &it.state]
                .iter()
                .any(|text| text.to_lowercase().contains(&filter))
        };
        let (mut shown, mut path) = (BTreeSet::new(), Vec::<usize>::new());
        for (index, row) in all.iter().enumerate() {
            path.truncate(row.depth);
            let is_folded =
                filter.is_empty() && path.iter().any(|it| self.folded.contains(&all[*it].id));
            path.push(index);
            if !is_folded && path.iter().any(|it| matches(&all[*it])) {
                shown.extend(&path);
            }
        }
        shown.into_iter().map(|index: usize| &all[index]).collect()
    }

    pub fn handle(&mut self, input: Input) -> Option<Job> {
        match input {
            Input::Update(Ok(overview)) => (self.overview, self.lost) = (Some(overview), None),
            Input::Update(Err(error)) => self.lost = Some(error.reason),
            Input::Answer(number, dialog) if number == self.job_number && self.dialog.is_some() => {
                self.dialog = Some(dialog);
            }
            Input::Answer(..) | Input::Resized => {}
            Input::TerminalClosed => return Some(Job::Quit),
            Input::Key(key) if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return (key.code == KeyCode::Char('c')).then_some(Job::Quit);
            }
            Input::Key(key) => {
                let job = self.press(key.code)?;
                self.job_number += 1;
                self.dialog = Some(Dialog::text("Working", "Waiting for the cluster ..."));
                return Some(job);
            }
        }
        None
    }

    fn press(&mut self, key: KeyCode) -> Option<Job> {
        if self.is_typing {
            match key {
                KeyCode::Char(character) => self.filter.push(character),
                KeyCode::Backspace => drop(self.filter.pop()),
                KeyCode::Esc => self.filter.clear(),
                _ => {}
            }
            self.is_typing = matches!(key, KeyCode::Char(_) | KeyCode::Backspace);
            self.resources.select_first();
            return None;
        }
        let step = match key {
            KeyCode::Up | KeyCode::Char('k') => -1,
            KeyCode::Down | KeyCode::Char('j') => 1,
            KeyCode::PageUp => -PAGE,
            KeyCode::PageDown => PAGE,
            KeyCode::Home => isize::MIN,
            KeyCode::End => isize::MAX,
            _ => 0,
        };
        match (self.dialog.as_mut(), step) {
            (Some(_), 0) => return self.answer(key),
            (None, 0) => return self.command(key),
            (Some(dialog), _) => dialog.scroll = dialog.scroll.saturating_add_signed(step),
            (None, _) => {
                let (count, table) = match self.is_on_nodes {
                    true => (self.overview.as_ref()?.nodes.len(), &mut self.nodes),
                    false => (self.shown_resources().len(), &mut self.resources),
                };
                let wanted = table.selected().unwrap_or(0).saturating_add_signed(step);
                table.select(Some(wanted.min(count.saturating_sub(1))));
            }
        }
        None
    }

    /// Any key that is not an answer closes the dialog.
    fn answer(&mut self, key: KeyCode) -> Option<Job> {
        self.job_number += 1;
        match (self.dialog.take()?.choice, key) {
            (Choice::Confirm(action, effect), KeyCode::Char('y')) => {
                Some(Job::Perform(action, effect))
            }
            (Choice::OneOf(actions), KeyCode::Char(key)) => actions
                .into_iter()
                .nth(CHOICE_KEYS.find(key)?)
                .map(Job::Preview),
            _ => None,
        }
    }

    fn command(&mut self, key: KeyCode) -> Option<Job> {
        match key {
            KeyCode::Esc if !self.filter.is_empty() => self.filter.clear(),
            KeyCode::Char('q') | KeyCode::Esc => return Some(Job::Quit),
            KeyCode::Tab | KeyCode::BackTab => self.is_on_nodes = !self.is_on_nodes,
            KeyCode::Char('/') => (self.is_typing, self.is_on_nodes) = (true, false),
            KeyCode::Char('?') => self.dialog = Some(Dialog::text("Keys", HELP)),
            KeyCode::Char('a') => {
                let items = &self.overview.as_ref()?.attention;
                let offers = items.iter().flat_map(|it| it.offers.clone());
                self.dialog = Some(Dialog::offering(
                    "Needs attention",
                    offers,
                    &text::attention(items),
                ));
            }
            KeyCode::Char('i') => {
                let panels = &self.overview.as_ref()?.site;
                let offers = panels.iter().flat_map(|it| it.offers.clone());
                self.dialog = Some(Dialog::offering("Site", offers, &text::panels(panels)));
            }
            KeyCode::Char('d') => {
                let panels = self
                    .overview
                    .as_ref()?
                    .database
                    .as_ref()
                    .map_or(&[][..], |database| &database.panels);
                self.dialog = Some(Dialog::text("Database", text::panels(panels)));
            }
            KeyCode::Char('h') => {
                let text = incidents::text(&self.overview.as_ref()?.incidents, &clock::zone());
                self.dialog = Some(Dialog::text("Incidents, newest first", text));
            }
            KeyCode::Char('M') => {
                let offer = offers::maintenance(None, self.overview.as_ref()?.is_maintenance);
                return Some(Job::Preview(offer.action));
            }
            _ => return self.command_on_selection(key),
        }
        None
    }

    fn selection(&self) -> Option<(Subject, Vec<Offer>)> {
        let overview = self.overview.as_ref()?;
        if self.is_on_nodes {
            let node = overview.nodes.get(self.nodes.selected().unwrap_or(0))?;
            return Some((
                Subject::Node(node.name.clone()),
                offers::for_node(overview, node),
            ));
        }
        let row = *self
            .shown_resources()
            .get(self.resources.selected().unwrap_or(0))?;
        Some((
            Subject::Resource(row.id.clone()),
            offers::for_resource(overview, row),
        ))
    }

    fn command_on_selection(&mut self, key: KeyCode) -> Option<Job> {
        let (subject, mut offers) = self.selection()?;
        let name = subject.name().to_owned();
        match key {
            KeyCode::Enter => return Some(Job::Details(subject)),
            KeyCode::Char('o') => return Some(Job::Operations(name)),
            KeyCode::Char('e') if !self.is_on_nodes => return Some(Job::Explain(name)),
            KeyCode::Char(' ') if !self.is_on_nodes => {
                if !self.folded.remove(&name) {
                    self.folded.insert(name);
                }
                return None;
            }
            KeyCode::Char('x') => {}
            KeyCode::Char(key) if "snFCPRSrmbuc".contains(key) => {
                offers.retain(|it| is_key_of(key, &it.action));
                if let [only] = &offers[..] {
                    return Some(Job::Preview(only.action.clone()));
                }
            }
            _ => return None,
        }
        let none = if offers.is_empty() {
            "That action does not apply now. x lists those that do."
        } else {
            ""
        };
        self.dialog = Some(Dialog::offering(name, offers, none));
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_preview_cannot_replace_the_question_on_the_screen() {
        let (state, local) = quorate_fixtures::bad_day();
        let mut screen = Screen::default();
        screen.handle(Input::Update(Ok(Box::new(Overview::new(
            &state,
            &local,
            &Default::default(),
            false,
        )))));
        let mut press = |key: KeyCode| (screen.handle(Input::Key(key.into())), screen.job_number);
        press(KeyCode::Tab);
        let (Some(Job::Preview(fence)), abandoned) = press(KeyCode::Char('C')) else {
            panic!()
        };
        press(KeyCode::Esc);
        let (Some(Job::Preview(standby)), latest) = press(KeyCode::Char('s')) else {
            panic!()
        };
        for (number, action) in [(latest, standby.clone()), (abandoned, fence)] {
            screen.handle(Input::Answer(
                number,
                Dialog {
                    choice: Choice::Confirm(action, String::new()),
                    ..Dialog::default()
                },
            ));
        }
        assert_eq!(
            screen.handle(Input::Key(KeyCode::Char('y').into())),
            Some(Job::Perform(standby, String::new()))
        );
    }
}
