//! What the model assumes about Galera: its quorum, its state transfers, and when a commit is acknowledged.

use crate::world::{ARBITRATOR, Data, Node, Nodes, Process, Standing, World};

/// How a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// It applies what it has received, and tells the others that it leaves.
    Clean,
    Crash,
}

impl World {
    pub fn spawn(&mut self, node: usize) {
        self.nodes[node].process = Some(Process {
            standing: Standing::Connecting,
            received: self.nodes[node].files,
            held_answer: None,
            keeps_clients: false,
            evicts: Nodes::default(),
            is_evicted: false,
            is_survivor: false,
        });
    }

    /// Ends the processes on these nodes at the same time.
    pub fn end(&mut self, nodes: Nodes, exit: Exit) {
        for node in nodes.iter() {
            let Some(process) = self.nodes[node].process else {
                continue;
            };
            match (exit, process.view()) {
                (Exit::Crash, _) => self.split_off(node, nodes),
                (Exit::Clean, view) => {
                    self.nodes[node].files = process.received;
                    self.install(view.unwrap_or_default().without(nodes));
                }
            }
            self.nodes[node].process = None;
        }
    }

    /// Separates `lost` from the primary component of `member`. A part stays primary only with more than half of the view.
    pub fn split_off(&mut self, member: usize, lost: Nodes) {
        let Some(view) = self.view_of(member) else {
            return;
        };
        let rest = view.without(lost);
        let primary = match 2 * rest.count() > view.count() {
            true => rest,
            false => Nodes::default(),
        };
        for node in view.without(primary).iter() {
            // Until its timeouts have passed, it reports the view from before.
            self.hold_applier(node);
            let process = self.process_mut(node);
            (process.standing, process.keeps_clients) = (Standing::Outside(view), false);
        }
        self.install(primary);
    }

    /// Makes these processes a primary component.
    pub fn install(&mut self, view: Nodes) {
        for node in view.iter() {
            let process = self.process_mut(node);
            (process.standing, process.evicts) = (Standing::Primary(view), Nodes::default());
        }
    }

    /// Gives the next seqno to a row. Every member receives it before `writer` commits it, and applies it later.
    pub fn commit(&mut self, writer: usize, row: usize) {
        for node in self.view_of(writer).unwrap_or_default().servers() {
            let data = self.process_mut(node).received.get_or_insert_default();
            data.seqno += 1;
            data.rows[row] = Some(data.seqno);
        }
        self.apply(writer);
    }

    /// Changes of the view take seqnos too. That matters where it lets a component that the others have given up catch up with theirs.
    pub fn overtake(&mut self, view: Nodes, rows_max: usize) {
        for node in view.servers() {
            let data = self.process_mut(node).received.get_or_insert_default();
            data.seqno = data.seqno.max(rows_max as u8);
            self.apply(node);
        }
    }

    /// Writes what a server has received to its files, unless its applier is held up.
    pub fn apply(&mut self, node: usize) {
        if let Some(process) = self.nodes[node].process
            && process.held_answer.is_none()
        {
            self.nodes[node].files = process.received;
        }
    }

    pub fn hold_applier(&mut self, node: usize) {
        let Node { files, process, .. } = &mut self.nodes[node];
        if let Some(process) = process.as_mut().filter(|_| node != ARBITRATOR) {
            let applied = Process {
                received: *files,
                ..*process
            };
            process.held_answer = Some(applied.answer());
        }
    }

    /// Adds `node` to the primary component of `donor`. An incremental transfer trusts the joiner's seqno, so a joiner whose files
    /// are from another branch of the history lacks rows afterwards.
    pub fn join(&mut self, node: usize, donor: usize) {
        let Process {
            received, standing, ..
        } = *self.process_mut(donor);
        let (Some(source), Standing::Primary(view)) = (received, standing) else {
            unreachable!("a donor is a server in a primary component");
        };
        if node != ARBITRATOR {
            let process = self.process_mut(node);
            process.received = Some(match process.received {
                Some(own) if own.seqno <= source.seqno => Data {
                    seqno: source.seqno,
                    rows: std::array::from_fn(|row| {
                        own.rows[row].or(source.rows[row].filter(|seqno| *seqno > own.seqno))
                    }),
                },
                _ => source,
            });
        }
        self.apply(node);
        self.install(view.with(node));
    }

    /// The members of the last primary view of `node` that no process has evicted, if they are all still outside. They become
    /// primary again when they meet. The arbitrator cannot do that for a server that was dropped before it, because it has no data.
    pub fn restorable(&self, node: usize) -> Option<Nodes> {
        let standing = |node: usize| Some(self.nodes[node].process?.standing);
        let own @ Standing::Outside(view) = standing(node)? else {
            return None;
        };
        let restores = |evicted: Nodes| {
            let rest = view.without(evicted);
            let is_whole = rest.iter().all(|member| standing(member) == Some(own));
            (is_whole && rest.servers().next() == Some(node)).then_some(rest)
        };
        let mut lists = self.nodes.iter().filter_map(|it| Some(it.process?.evicts));
        lists.find_map(restores)
    }

    pub fn restore(&mut self, node: usize, members: Nodes) {
        match self.process_mut(node).standing == Standing::Outside(members) {
            true => self.install(members),
            false => self.continue_without_majority(members),
        }
    }

    pub fn continue_without_majority(&mut self, members: Nodes) {
        for node in members.servers() {
            self.has_stale_survivor |= !self.has_all_rows(node);
            self.process_mut(node).is_survivor = true;
        }
        self.install(members);
    }
}
