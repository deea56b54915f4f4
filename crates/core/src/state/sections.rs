//! Stores the hosts' sections. Programs of protocol version 2 outlive an upgrade, and read and write them as node attributes.
//!
//! A value is either a section or an attribute, never both: the last write decides.

use std::collections::BTreeMap;

use crate::api::section::SectionKey;
use crate::state::NodeStatus;

/// A host's sections.
pub type Sections = BTreeMap<SectionKey, String>;

impl NodeStatus {
    /// The value of a section, whichever version has written it.
    #[must_use]
    pub fn section(&self, key: &SectionKey) -> Option<&String> {
        let attributes = if key.is_durable() {
            &self.permanent
        } else {
            &self.private
        };
        let own = self.sections.as_ref().and_then(|it| it.get(key));
        own.or_else(|| attributes.get(&key.attribute()))
    }

    fn attributes_for(&mut self, key: &SectionKey) -> &mut BTreeMap<String, String> {
        if key.is_durable() {
            &mut self.permanent
        } else {
            &mut self.private
        }
    }

    pub(super) fn set_section(&mut self, key: SectionKey, value: Option<String>) {
        self.attributes_for(&key).remove(&key.attribute());
        let sections = self.sections.get_or_insert_default();
        match value {
            Some(value) => sections.insert(key, value),
            None => sections.remove(&key),
        };
    }

    pub(super) fn retain_sections(&mut self, is_kept: impl Fn(&SectionKey) -> bool) {
        if let Some(sections) = &mut self.sections {
            sections.retain(|key, _| is_kept(key));
        }
    }

    pub(super) fn copy_sections_to_attributes(&mut self) {
        for (key, value) in *self.sections.clone().unwrap_or_default() {
            self.attributes_for(&key).insert(key.attribute(), value);
        }
    }

    pub(super) fn remove_copies_of_sections(&mut self) {
        let sections = self.sections.take();
        for key in sections.iter().flat_map(|it| it.keys()) {
            self.attributes_for(key).remove(&key.attribute());
        }
        self.sections = sections;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::section::Topic;
    use crate::base::level::Level;
    use crate::state::entry::AttributeChange;
    use crate::state::{ClusterState, apply, services};

    const ATTRIBUTE: &str = "#db-member";

    fn key() -> SectionKey {
        SectionKey {
            topic: Topic::GaleraMember,
            resource: "db".into(),
        }
    }

    fn upgraded() -> ClusterState {
        let mut state = ClusterState {
            level: Level::THIRD,
            ..ClusterState::default()
        };
        let node = state.nodes.entry("a".into()).or_default();
        node.permanent.insert(ATTRIBUTE.into(), "old".into());
        assert_eq!(node.section(&key()).unwrap(), "old");
        node.set_section(key(), Some("new".into()));
        state
    }

    #[test]
    fn only_an_earlier_reader_or_a_downgrade_sees_an_attribute() {
        let mut state = upgraded();
        assert!(state.nodes["a"].permanent.is_empty());
        let bytes = state.encode_for_clients();
        assert_eq!(ClusterState::decode(&bytes).unwrap().nodes, state.nodes);
        assert_eq!(
            ClusterState::decode_at(Level::SECOND, &bytes)
                .unwrap()
                .nodes["a"]
                .permanent[ATTRIBUTE],
            "new"
        );
        services::end(&mut state);
        assert_eq!(
            (
                &*state.nodes["a"].permanent[ATTRIBUTE],
                &state.nodes["a"].sections
            ),
            ("new", &None)
        );
    }

    #[test]
    fn an_earlier_writer_replaces_the_section() {
        for value in [Some("newer".to_owned()), None] {
            let mut state = upgraded();
            apply::attribute(
                &mut state,
                AttributeChange {
                    node: "a".into(),
                    name: ATTRIBUTE.into(),
                    value: value.clone(),
                    is_permanent: true,
                    is_private: false,
                },
            );
            assert_eq!(state.nodes["a"].section(&key()), value.as_ref());
        }
    }
}
