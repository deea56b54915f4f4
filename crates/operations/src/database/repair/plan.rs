//! The steps that give all servers this one's data.

use crate::database::steps::{Goal, Hold, Stage, Step, stop};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Work {
    /// Makes each other server take a full copy at its next start.
    RequestCopies,
    EndTimeline,
    /// Converts this table to InnoDB.
    Convert(String),
    /// The copies will use the stored accounts, so this server must too.
    ReloadAccounts,
}

/// `tables` are those that Galera does not replicate.
pub fn plan(tables: &[&String], has_backups: bool) -> [Stage<Work>; 3] {
    let mut prepare = Vec::from(stop(Hold::Others));
    // Before the conversion: a server that applied it to its own rows would differ unnoticed.
    prepare.push(Step::Work(Work::RequestCopies));
    // No timeline may contain a conversion: its base backup lacks the rows, so the later changes to them could not be replayed.
    if has_backups {
        prepare.extend(
            [Hold::BackupJobs, Hold::Archiver]
                .into_iter()
                .flat_map(stop),
        );
        prepare.push(Step::Work(Work::EndTimeline));
    }
    let reload = Step::Work(Work::ReloadAccounts);
    let release = Step::Release(&[Hold::Others, Hold::Archiver, Hold::BackupJobs]);
    let convert = tables
        .iter()
        .map(|table| Step::Work(Work::Convert((*table).clone())));
    [
        (prepare, Vec::new()),
        // A table that cannot be converted must not cost the redundancy.
        (
            convert.chain([reload.clone()]).collect(),
            vec![reload, release.clone()],
        ),
        (vec![release, Step::Await(Goal::AllSynced)], Vec::new()),
    ]
    .map(|(steps, on_failure)| Stage { steps, on_failure })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::model::{Fault, Model};

    #[derive(Debug, Default)]
    struct Site {
        cluster: Model,
        unconverted: Vec<String>,
        are_copies_requested: bool,
        has_timeline_ended: bool,
    }

    impl Site {
        fn repair(&mut self, fault: Fault) -> bool {
            let stages = plan(&Vec::from_iter(&self.unconverted), true);
            fault.run(&stages, |step, is_complete| {
                match self.cluster.perform(step, is_complete) {
                    Some(Work::RequestCopies) => {
                        self.are_copies_requested |=
                            is_complete && self.cluster.stopped.contains(&Hold::Others);
                    }
                    Some(Work::EndTimeline) => {
                        self.has_timeline_ended |=
                            is_complete && self.cluster.stopped.contains(&Hold::Archiver);
                    }
                    Some(Work::Convert(table)) => {
                        assert!(
                            self.are_copies_requested
                                && self.has_timeline_ended
                                && self.cluster.stopped.len() == 3,
                            "{self:?}"
                        );
                        self.unconverted
                            .retain(|other| other != table || !is_complete);
                    }
                    _ => {}
                }
                // The others take their copies, and the backups begin a timeline.
                if matches!(step, Step::Release(_)) {
                    assert!(
                        self.are_copies_requested,
                        "the others would return with their own data"
                    );
                    (self.are_copies_requested, self.has_timeline_ended) = (false, false);
                }
                Ok(())
            })
        }
    }

    fn site() -> Site {
        Site {
            unconverted: vec!["a".into(), "b".into()],
            ..Site::default()
        }
    }

    #[test]
    fn after_faults_at_any_steps_of_two_attempts_the_third_finishes() {
        for (first, second) in
            Fault::all().flat_map(|first| Fault::all().map(move |second| (first, second)))
        {
            let mut site = site();
            assert!(site.repair(first) || site.repair(second) || site.repair(Fault::None));
            assert!(site.unconverted.is_empty() && site.cluster.placed.is_empty());
        }
    }

    #[test]
    fn the_others_return_if_a_table_cannot_be_converted() {
        let (mut site, first_conversion) = (site(), plan(&[], true)[0].steps.len());
        assert!(!site.repair(Fault::Fails(first_conversion)));
        assert_eq!((site.unconverted.len(), site.cluster.placed.len()), (2, 0));
    }
}
