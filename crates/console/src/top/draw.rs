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

    fn cell(self, health: Health, text: &str) -> Cell<'static> {
        Span::styled(plain(text), self.style(health)).into()
    }
}

/// The longest state of an instance is `Unpromoted`.
const NODE_COLUMN: u16 = 10;
/// What the other columns need.
const BESIDE_NODES: u16 = 36;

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
        height(overview.services.len().min(room + 1)),
        height(notices.len()),
        height(node_rows),
        Constraint::Fill(1),
        height(1),
    ];
    let [
        top,
        service_area,
        notice_area,
        node_area,
        resource_area,
        bottom,
    ] = Layout::vertical(heights).areas(area);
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
    frame.render_widget(services(overview, look, area.width), service_area);
    frame.render_widget(Paragraph::new(notices), notice_area);

    let nodes = nodes(overview, look, area.width);
    let resources = resources(screen, overview, look, area.width);
    table(
        frame,
        node_area,
        nodes,
        (&mut screen.nodes, screen.is_on_nodes),
    );
    table(
        frame,
        resource_area,
        resources,
        (&mut screen.resources, !screen.is_on_nodes),
    );
    frame.render_widget(
        Paragraph::new(keys(screen)).style(Style::new().reversed()),
        bottom,
    );
    if let Some(open) = &mut screen.dialog {
        dialog(frame, service_area.union(resource_area), open);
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
            transition.steps.join(", ")
        ))));
    }
    for item in &overview.attention {
        let text = format!("{} {item}", look.mark(item.health));
        lines.extend(
            wrapped(&text, width)
                .into_iter()
                .map(|line| Line::styled(line, look.style(item.health))),
        );
    }
    lines
}

/// A column as wide as its longest text, but at most a third of the screen.
fn fitting<'a>(texts: impl Iterator<Item = &'a String>, width: u16) -> Constraint {
    let widest = texts.map(|it| it.chars().count()).max().unwrap_or(0);
    Constraint::Length(u16::try_from(widest).unwrap_or(u16::MAX).min(width / 3))
}

fn titled(title: &str) -> Block<'static> {
    Block::new().borders(Borders::TOP).title(plain(title))
}

/// Each row ends with the service's last day, one character for each hour.
fn services(overview: &Overview, look: Look, width: u16) -> Table<'static> {
    let hour = |health: &Health| {
        let mark = match health {
            Health::Good => "=",
            Health::Idle => ".",
            Health::Warning | Health::Bad => "X",
        };
        Span::styled(mark, look.style(*health))
    };
    let services = || overview.services.iter();
    let rows = services().map(|it| {
        let words = format!("{}  {}", it.remark, it.places);
        Row::new([
            look.mark(it.health).into(),
            plain(&it.name).into(),
            look.cell(it.health, &it.state),
            plain(words.trim()).into(),
            Line::from_iter(it.hours.iter().map(hour)).into(),
        ])
    });
    let (names, states) = (
        services().map(|it| &it.name),
        services().map(|it| &it.state),
    );
    Table::new(
        rows,
        [
            Constraint::Length(1),
            fitting(names, width),
            fitting(states, width),
            Constraint::Fill(1),
            Constraint::Length(24),
        ],
    )
}

fn nodes(overview: &Overview, look: Look, width: u16) -> Table<'static> {
    let nodes = || overview.nodes.iter();
    let rows = nodes().map(|it| {
        Row::new([
            look.mark(it.health).into(),
            plain(&it.name).into(),
            look.cell(it.health, &it.state),
            plain(&it.remarks).into(),
        ])
    });
    let (names, states) = (nodes().map(|it| &it.name), nodes().map(|it| &it.state));
    let widths = [
        Constraint::Length(1),
        fitting(names, width),
        fitting(states, width),
        Constraint::Fill(1),
    ];
    Table::new(rows, widths).block(titled("Nodes "))
}

/// A column for each node that can run resources, if they fit. Otherwise a row lists its instances.
fn resources(screen: &Screen, overview: &Overview, look: Look, width: u16) -> Table<'static> {
    let shown = screen.shown_resources();
    let mut columns = Vec::from_iter(
        overview
            .nodes
            .iter()
            .filter(|it| !it.is_witness || it.instances > 0),
    );
    let room = width.saturating_sub(BESIDE_NODES)
        / u16::try_from(columns.len().max(1)).unwrap_or(u16::MAX);
    if room <= NODE_COLUMN {
        columns.clear();
    }
    let names = Vec::from_iter(shown.iter().map(|it| {
        let folded = if screen.folded.contains(&it.id) && !it.kind.contains(':') {
            " ..."
        } else {
            ""
        };
        format!("{}{}{folded}", " ".repeat(it.depth), it.id)
    }));
    let rows = shown.iter().zip(&names).map(|(row, name)| {
        let instances =
            columns.iter().map(
                |node| match row.cells.iter().find(|it| it.node == node.name) {
                    Some(cell) => look.cell(cell.health, &cell.state),
                    None => look.cell(Health::Idle, "."),
                },
            );
        let state = if columns.is_empty() {
            &row.state
        } else {
            &row.summary
        };
        let last = look.cell(
            row.health,
            [&**state, &row.remarks].join(", ").trim_end_matches(", "),
        );
        Row::new(
            [look.mark(row.health).into(), plain(name).into()]
                .into_iter()
                .chain(instances)
                .chain([last]),
        )
    });
    let mut widths = vec![Constraint::Length(1), fitting(names.iter(), width)];
    widths.extend(columns.iter().map(|it| {
        let name = u16::try_from(it.name.chars().count()).unwrap_or(u16::MAX);
        Constraint::Length(name.clamp(NODE_COLUMN, room - 1))
    }));
    widths.push(Constraint::Fill(1));
    let header = ["", ""]
        .into_iter()
        .chain(columns.iter().map(|it| &*it.name))
        .chain(["State"]);
    let title = match screen.filter.as_str() {
        "" => format!("Resources ({}) ", overview.resources.len()),
        filter => format!("Resources ({} for /{filter}) ", shown.len()),
    };
    Table::new(rows, widths)
        .header(Row::new(header.map(plain)).style(Style::new().bold()))
        .block(titled(&title))
}

fn table(
    frame: &mut Frame<'_>,
    area: Rect,
    table: Table<'_>,
    (state, has_focus): (&mut TableState, bool),
) {
    let table = table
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
        Some(Choice::OneOf(_)) => " Press the key before an action   Up, Down scroll   Esc close",
        Some(Choice::None) => " Up, Down scroll   any other key: close",
        None if screen.is_on_nodes => {
            " Enter view  x actions  s standby  Tab resources  h history  ? keys  q quit"
        }
        None => " Enter view  x actions  e explain  Tab nodes  i site  h history  ? keys  q quit",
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

#[cfg(test)]
mod tests {
    use quorate_core::state::document::derive;
    use quorate_fixtures::{cluster, node, op, started};
    use ratatui::Terminal;
    use ratatui::backend::TestBackend;

    use super::*;

    #[test]
    fn a_promotable_clone_on_three_nodes_fits_80_by_24() {
        let (mut state, local) = cluster();
        state.configuration = derive(
            "primitive rabbitmq-server-ha ocf:rabbitmq:rabbitmq-server-ha\nclone cl-rabbitmq-server-ha rabbitmq-server-ha meta promotable=true\n",
        );
        let member = state.members.pop_first().unwrap().1;
        (state.members, state.nodes) = Default::default();
        for number in 1..=3 {
            let (mut status, mut record) =
                (node(quorate_core::state::Presence::Online), started("ocf"));
            if number == 2 {
                record
                    .operations
                    .insert("last".into(), op("promote", 9, 0, 0).into());
            }
            status
                .resources
                .insert("rabbitmq-server-ha".into(), record.into());
            let name = format!("controller-{number}");
            state.members.insert(name.as_str().into(), member.clone());
            state.nodes.insert(name.as_str().into(), status);
        }
        let overview = Some(Box::new(Overview::new(
            &state,
            &local,
            &Default::default(),
            false,
        )));
        let mut shown = Screen {
            overview,
            ..Screen::default()
        };
        let mut terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
        terminal
            .draw(|frame| screen(frame, &mut shown, false))
            .unwrap();
        let text = terminal.backend().to_string();
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(
            words.contains("controller-1 controller-2 controller-3 State"),
            "{text}"
        );
        assert!(
            words.contains("+ rabbitmq-server-ha Unpromoted Promoted Unpromoted 3 running"),
            "{text}"
        );
    }
}
