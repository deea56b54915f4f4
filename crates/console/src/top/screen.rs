//! What the terminal view shows, and what each key does. No I/O.

use quorate_client::action::{Action, Preview};
use quorate_client::clock;
use quorate_client::error::Result;
use quorate_status::history;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::widgets::TableState;

use crate::{Overview, Resource};

const PAGE: isize = 10;

const HELP: &str = "Up, Down, j, k, PgUp, PgDn   select, or scroll
Tab                          switch between nodes and resources
/                            filter the resources
a                            everything that needs attention, with its fix
h                            failovers and recent events
e, Enter                     explain where the resource runs
o                            operations, and the output of failed ones
m, u                         move the resource; undo its moves and bans
c                            clear the resource's failures
s                            standby of the node, on or off
n, M                         maintenance of the node, of the cluster
F                            fence the node
q, Esc                       close, or quit

Every action shows its effect on services and asks first.";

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
    /// A digit previews one.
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
    pub is_typing: bool,
    pub dialog: Option<Dialog>,
    /// Only the answer to the latest job is shown.
    pub job_number: u64,
}

impl Screen {
    /// The resources that match the filter.
    pub fn shown_resources(&self) -> Vec<&Resource> {
        let filter = self.filter.to_lowercase();
        let matches = |it: &&Resource| {
            [&it.id, &it.kind, &it.state]
                .iter()
                .any(|text| text.to_lowercase().contains(&filter))
        };
        self.overview
            .iter()
            .flat_map(|overview| &overview.resources)
            .filter(matches)
            .collect()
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
            (Choice::OneOf(actions), KeyCode::Char(digit)) => actions
                .into_iter()
                .nth(digit.to_digit(36)? as usize)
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
                let items = self.overview.as_ref()?.attention.iter();
                let text: String = items
                    .map(|item| format!("{}: {}\n  -> {}\n", item.what, item.why, item.fix))
                    .collect();
                self.dialog = Some(Dialog::text(
                    "Needs attention",
                    if text.is_empty() { "Nothing." } else { &text },
                ));
            }
            KeyCode::Char('h') => {
                let overview = self.overview.as_ref()?;
                let text = history::text(&overview.failovers, &clock::zone())
                    + "\n"
                    + &history::text(&overview.events, &clock::zone());
                self.dialog = Some(Dialog::text(
                    "Failovers and events, newest first",
                    text.trim_start(),
                ));
            }
            KeyCode::Char('M') => {
                return Some(Job::Preview(Action::Maintenance {
                    node: None,
                    is_on: !self.overview.as_ref()?.is_maintenance,
                }));
            }
            _ if self.is_on_nodes => return self.node_command(key),
            _ => return self.resource_command(key),
        }
        None
    }

    fn node_command(&self, key: KeyCode) -> Option<Job> {
        let selected = self
            .overview
            .as_ref()?
            .nodes
            .get(self.nodes.selected().unwrap_or(0))?;
        let node = selected.name.clone();
        Some(match key {
            KeyCode::Char('o') => Job::Operations(node),
            KeyCode::Char('s') => Job::Preview(Action::Standby {
                node,
                is_on: !selected.is_standby,
            }),
            KeyCode::Char('n') => Job::Preview(Action::Maintenance {
                node: Some(node),
                is_on: !selected.is_maintenance,
            }),
            KeyCode::Char('F') => Job::Preview(Action::Fence { node }),
            _ => return None,
        })
    }

    fn resource_command(&mut self, key: KeyCode) -> Option<Job> {
        let resource = self
            .shown_resources()
            .get(self.resources.selected().unwrap_or(0))?
            .id
            .clone();
        Some(match key {
            KeyCode::Char('e') | KeyCode::Enter => Job::Explain(resource),
            KeyCode::Char('o') => Job::Operations(resource),
            KeyCode::Char('c') => Job::Preview(Action::Cleanup { resource }),
            KeyCode::Char('u') => Job::Preview(Action::Clear { resource }),
            KeyCode::Char('m') => {
                let nodes = self
                    .overview
                    .as_ref()?
                    .nodes
                    .iter()
                    .map(|node| Some(node.name.clone()));
                let keys = (0..).map_while(|number| char::from_digit(number, 36));
                // j and k scroll.
                let targets = Vec::from_iter(
                    keys.take_while(|key| *key < 'j')
                        .zip(std::iter::once(None).chain(nodes)),
                );
                let text: String = targets
                    .iter()
                    .map(|(key, node)| {
                        format!("{key}  {}\n", node.as_deref().unwrap_or("any other node"))
                    })
                    .collect();
                let actions = targets.into_iter().map(|(_, node)| Action::Move {
                    resource: resource.clone(),
                    node,
                });
                self.dialog = Some(Dialog {
                    choice: Choice::OneOf(actions.collect()),
                    ..Dialog::text(format!("Move {resource} to"), text)
                });
                return None;
            }
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_preview_cannot_replace_the_question_on_the_screen() {
        let (state, local) = quorate_fixtures::bad_day();
        let mut screen = Screen::default();
        screen.handle(Input::Update(Ok(Box::new(Overview::new(&state, &local)))));
        let mut press = |key: KeyCode| (screen.handle(Input::Key(key.into())), screen.job_number);
        press(KeyCode::Tab);
        let (Some(Job::Preview(fence)), abandoned) = press(KeyCode::Char('F')) else {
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
