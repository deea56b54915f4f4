//! The terminal view. Threads wait for the daemon and the keyboard, so a hung daemon never blocks a key.

mod draw;
mod screen;
mod text;

use std::io;
use std::sync::mpsc::{self, Sender};

use quorate_client::configure::{Current, EFFECT_CHANGED};
use quorate_client::connection::who;
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_client::{clock, explain};
use quorate_status::history;
use ratatui::crossterm::event::{self, Event, KeyEventKind};

use screen::{Dialog, Input, Job, Screen};

/// Takes over the terminal until the operator quits.
pub fn run(context: &Context) -> io::Result<()> {
    let mut terminal = ratatui::try_init()?;
    let outcome = show(&mut terminal, context);
    ratatui::restore();
    outcome
}

fn show(terminal: &mut ratatui::DefaultTerminal, context: &Context) -> io::Result<()> {
    let (sender, inputs) = mpsc::channel();
    let (own, updates) = (context.clone(), sender.clone());
    std::thread::spawn(move || {
        crate::follow(&own, |update| {
            updates.send(Input::Update(update.map(Box::new))).is_ok()
        });
    });
    let keys = sender.clone();
    std::thread::spawn(move || read_keys(&keys));
    let has_colour = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let mut screen = Screen::default();
    loop {
        terminal.draw(|frame| draw::screen(frame, &mut screen, has_colour))?;
        for input in inputs.recv().into_iter().chain(inputs.try_iter()) {
            match screen.handle(input) {
                None => {}
                Some(Job::Quit) => return Ok(()),
                Some(job) => {
                    let (context, sender, number) =
                        (context.clone(), sender.clone(), screen.job_number);
                    std::thread::spawn(move || {
                        let dialog = carry_out(job, &context)
                            .unwrap_or_else(|error| Dialog::text("Error", error.lines()));
                        let _ = sender.send(Input::Answer(number, dialog));
                    });
                }
            }
        }
    }
}

fn read_keys(sender: &Sender<Input>) {
    loop {
        let input = match event::read() {
            Ok(Event::Key(key)) if key.kind == KeyEventKind::Press => Input::Key(key),
            Ok(_) => Input::Resized,
            Err(_) => Input::TerminalClosed,
        };
        let is_last = matches!(input, Input::TerminalClosed);
        if sender.send(input).is_err() || is_last {
            return;
        }
    }
}

fn carry_out(job: Job, context: &Context) -> Result<Dialog> {
    Ok(match job {
        Job::Explain(resource) => Dialog::text(
            format!("Why {resource} is where it is"),
            explain::live_text(context, &resource)?,
        ),
        Job::Operations(name) => {
            let state = Current::fetch_or_time_out(context)?.state;
            let mut operations = crate::operations(&state, &name);
            operations.reverse();
            Dialog::text(
                format!("Operations of {name}, with the output of failures"),
                history::text(&operations, &clock::zone()),
            )
        }
        Job::Details(subject) => {
            let details = subject.details(context, &Current::fetch_or_time_out(context)?)?;
            Dialog::text(subject.name(), text::details(&details))
        }
        Job::Preview(action) => {
            let preview = action.preview(&Current::fetch_or_time_out(context)?)?;
            Dialog::confirm(preview, action)
        }
        Job::Perform(action, agreed) => {
            let preview = action.preview(&Current::fetch_or_time_out(context)?)?;
            if preview.effect == agreed {
                return Ok(Dialog::text("Done", action.perform(context, &who())?));
            }
            let mut dialog = Dialog::confirm(preview, action);
            dialog.text.insert_str(0, &format!("{EFFECT_CHANGED}\n\n"));
            dialog
        }
        Job::Quit => Dialog::default(),
    })
}
