//! Draws the terminal view. It fits 80x24, and says everything without colour too.

use quorate_client::clock;
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Borders, Cell, Clear, Paragraph, Row, Table, TableState};

use super::screen::{Choice, Dialog, Screen};
use crate::{Health, Overview};

/// Without control characters: an agent's output must not steer the terminal.
fn plain(text: &str) -> String {
    text.replace(char::is_control, " ")
}

#[derive(Clone, Copy)]
struct Look {
    has_colour: bool,
    is_stale: bool,
}

impl Look {
    fn style(self, health: Health) -> Style {
        let (style, colour) = match health {
            _ if self.is_stale => return Style::new().dim(),
            Health::Idle => return Style::new(),
            Health::Good => (Style::new(), Color::Green),
            Health::Warning => (Style::new(), Color::Yellow),
            Health::Bad => (Style::new().bold(), Color::Red),
        };
        if self.has_colour {
            style.fg(colour)
        } else {
            style
        }
    }

    fn mark(self, health: Health) -> Span<'static> {
        let mark = match health {
            _ if self.is_stale => "?",
            Health::Idle => " ",
            Health::Good => "+",
            Health::Warning => "!",
            Health::Bad => "X",
        };
        Span::styled(mark, self.style(health))
    }

    fn row(self, health: Health, cells: [&str; 3]) -> Row<'static> {
        let [name, middle, last] = cells.map(plain);
        let last = Span::styled(last, self.style(health));
        Row::new([
            Cell::from(self.mark(health)),
            name.into(),
            middle.into(),
            last.into(),
        ])
    }
}

pub fn screen(frame: &mut Frame<'_>, screen: &mut Screen, has_colour: bool) {
    let Some(overview) = &screen.overview else {
        return frame.render_widget(
            plain(screen.lost.as_deref().unwrap_or("Connecting ...")),
            frame.area(),
        );
    };
    let look = Look {
        has_colour,
        is_stale: screen.lost.is_some() || !overview.has_quorum,
    };
    let (area, width) = (frame.area(), usize::from(frame.area().width));
    let mut notices = notices(
        overview,
        Look {
            is_stale: screen.lost.is_some(),
            ..look
        },
        width,
    );
    let room = usize::from(area.height / 4).max(2);
    if notices.len() > room {
        notices.truncate(room - 1);
        notices.push(Line::from("  ... press a for all"));
    }
    let height = |lines: usize| Constraint::Length(u16::try_from(lines).unwrap_or(u16::MAX));
    let node_rows = overview.nodes.len().min(room) + 1;
    let heights = [
        height(1),
        height(notices.len()),
        height(node_rows),
        Constraint::Fill(1),
        height(1),
    ];
    let [top, notice_area, node_area, resource_area, bottom] =
        Layout::vertical(heights).areas(area);
    let alarm = Look {
        is_stale: false,
        ..look
    }
    .style(if look.is_stale {
        Health::Bad
    } else {
        Health::Idle
    });
    frame.render_widget(
        Paragraph::new(headline(overview, screen.lost.as_deref())).style(alarm.reversed()),
        top,
    );
    frame.render_widget(Paragraph::new(notices), notice_area);

    let nodes = overview
        .nodes
        .iter()
        .map(|node| [node.name.clone(), node.state.clone(), node.remarks.clone()]);
    let nodes = Vec::from_iter(overview.nodes.iter().map(|node| node.health).zip(nodes));
    let resources = Vec::from_iter(screen.shown_resources().into_iter().map(|it| {
        let state = match it.remarks.as_str() {
            "" => it.state.clone(),
            remarks => format!("{} ({remarks})", it.state),
        };
        (
            it.health,
            [
                format!("{}{}", " ".repeat(it.depth), it.id),
                it.kind.rsplit(':').next().unwrap_or_default().to_owned(),
                state,
            ],
        )
    }));
    let title = match screen.filter.as_str() {
        "" => format!("Resources ({}) ", resources.len()),
        filter => format!("Resources ({} match /{filter}) ", resources.len()),
    };
    table(
        frame,
        node_area,
        ("Nodes ", &nodes),
        (&mut screen.nodes, screen.is_on_nodes),
        look,
    );
    table(
        frame,
        resource_area,
        (&title, &resources),
        (&mut screen.resources, !screen.is_on_nodes),
        look,
    );
    frame.render_widget(
        Paragraph::new(keys(screen)).style(Style::new().reversed()),
        bottom,
    );
    if let Some(open) = &mut screen.dialog {
        dialog(frame, notice_area.union(resource_area), open);
    }
}

fn headline(overview: &Overview, lost: Option<&str>) -> String {
    let time = clock::date(overview.at_ms);
    let (name, from, time) = (
        &overview.cluster,
        &overview.seen_from,
        time.rsplit(' ').next().unwrap_or_default(),
    );
    plain(&match (lost, &overview.leader) {
        (Some(why), _) => format!(" NOT LIVE since {time}: {why}"),
        (None, Some(leader)) if overview.has_quorum => {
            format!(" {name}: quorum, leader {leader}; seen from {from} at {time}")
        }
        _ => format!(" NO QUORUM on {from}: {name} may differ from what is shown"),
    })
}

fn notices(overview: &Overview, look: Look, width: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    if let Some(transition) = &overview.transition {
        lines.push(Line::from(plain(&format!(
            "> In progress: {}",
            transition.running.join(", ")
        ))));
    }
    for item in &overview.attention {
        let text = format!(
            "{} {}: {}\n  -> {}",
            look.mark(item.health),
            item.what,
            item.why,
            item.fix
        );
        lines.extend(
            wrapped(&text, width)
                .into_iter()
                .map(|line| Line::styled(line, look.style(item.health))),
        );
    }
    lines
}

fn table(
    frame: &mut Frame<'_>,
    area: Rect,
    (title, rows): (&str, &[(Health, [String; 3])]),
    (state, has_focus): (&mut TableState, bool),
    look: Look,
) {
    let column = |index: usize| {
        let widest = rows
            .iter()
            .map(|(_, cells)| cells[index].chars().count())
            .max()
            .unwrap_or(0);
        Constraint::Length(
            u16::try_from(widest + 1)
                .unwrap_or(u16::MAX)
                .min(area.width / 3),
        )
    };
    let cells = rows
        .iter()
        .map(|(health, cells)| look.row(*health, cells.each_ref().map(String::as_str)));
    let table = Table::new(
        cells,
        [
            Constraint::Length(1),
            column(0),
            column(1),
            Constraint::Fill(1),
        ],
    )
    .block(Block::new().borders(Borders::TOP).title(plain(title)))
    .highlight_symbol(if has_focus { "> " } else { "  " })
    .row_highlight_style(if has_focus {
        Style::new().bold()
    } else {
        Style::new()
    });
    state.select(state.selected().or(Some(0)));
    frame.render_stateful_widget(table, area, state);
}

fn keys(screen: &Screen) -> String {
    match screen.dialog.as_ref().map(|dialog| &dialog.choice) {
        _ if screen.is_typing => return format!(" Filter: {}_", plain(&screen.filter)),
        Some(Choice::Confirm(..)) => " y yes, do it   any other key: cancel",
        Some(Choice::OneOf(_)) => " Press the key before a line   Esc cancel",
        Some(Choice::None) => " Up, Down scroll   any other key: close",
        None if screen.is_on_nodes => {
            " s standby  n maintenance  F fence  o output  Tab resources  ? keys  q quit"
        }
        None => " e explain  o output  m move  u unmove  c cleanup  Tab nodes  ? keys  q quit",
    }
    .to_owned()
}

/// Breaks lines at spaces where possible, and indents the continuations.
fn wrapped(text: &str, width: usize) -> Vec<String> {
    let width = width.max(16);
    let mut lines = Vec::new();
    for line in text.lines() {
        let mut rest: Vec<char> = plain(line).chars().collect();
        while rest.len() > width {
            let space = rest[width / 2..=width]
                .iter()
                .rposition(|character| *character == ' ');
            let end = space.map_or(width, |at| width / 2 + at);
            lines.push(rest.splice(..end, [' '; 3]).collect());
        }
        lines.push(rest.into_iter().collect());
    }
    lines
}

fn dialog(frame: &mut Frame<'_>, area: Rect, dialog: &mut Dialog) {
    let block = Block::bordered().title(format!(" {} ", plain(&dialog.title)));
    let inner = block.inner(area);
    let lines = wrapped(&dialog.text, usize::from(inner.width));
    let last = lines.len().saturating_sub(usize::from(inner.height));
    dialog.scroll = dialog.scroll.min(last);
    let more = if dialog.scroll < last {
        " more below "
    } else {
        ""
    };
    let shown = Vec::from_iter(lines.into_iter().skip(dialog.scroll).map(Line::from));
    frame.render_widget(Clear, area);
    frame.render_widget(Paragraph::new(shown).block(block.title_bottom(more)), area);
}
