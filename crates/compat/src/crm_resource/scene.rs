//! The cluster state that one call of `crm_resource` works with.

use std::collections::BTreeMap;

use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::running::known;
use quorate_model::cib::{Cib, Rule, SetKind};
use quorate_scheduler::resolve::{Agent, Clock, Condition, Subject};
use quorate_status::picture::{Active, Picture};

use crate::attribute::{Scope, member, node_attributes, without_instance};
use crate::cluster::{Cluster, NO_SUCH, Said, usage};
use crate::lineage::Lineage;
use crate::options::Given;

/// The state, with `--resource` and `--node` checked against it.
pub struct Scene {
    pub state: ClusterState,
    pub local: LocalView,
    /// As it was given, possibly with an instance number.
    pub resource: Option<String>,
    /// As the cluster spells it.
    pub node: Option<NodeName>,
}

impl Scene {
    pub fn fetch(cluster: &mut dyn Cluster, given: &Given) -> Result<Self, Said> {
        let (state, local) = cluster.state()?;
        let node = given.get("node").or(given.get("host-uname"));
        Ok(Self {
            node: node.map(|name| member(&state, name)).transpose()?,
            resource: given.get("resource").map(str::to_owned),
            state,
            local,
        })
    }

    /// The resource of `--resource`, which the command requires.
    pub fn lineage(&self) -> Result<Lineage<'_>, Said> {
        let resource = self.resource.as_deref();
        let id = without_instance(resource.ok_or_else(|| usage("-r RESOURCE is required"))?);
        let configuration = &self.state.configuration;
        Lineage::of(configuration, id).ok_or_else(|| {
            let help = known(configuration, id)
                .err()
                .map(|refusal| refusal.help())
                .unwrap_or_default();
            Said::failed(NO_SUCH, format!("unknown resource `{id}`; {help}"))
        })
    }

    pub fn picture(&self) -> Picture {
        Picture::new(&self.state, &self.local)
    }

    /// The scheduler's input, which has moves and bans as constraints.
    pub fn cib(&self) -> Cib {
        facts::cib(&self.state, Quorum::Has, self.local.wall_ms)
    }

    /// The active instances of a resource, or of the primitives in it.
    pub fn active<'p>(&self, picture: &'p Picture, id: &str) -> Vec<&'p Active> {
        let leaves = quorate_core::state::view::leaves(&self.state.configuration, id);
        let lines = picture.resources.iter();
        let lines = lines.filter(|line| leaves.contains(&line.id));
        lines.flat_map(|line| &line.active).collect()
    }

    /// A node's attributes as rules see them.
    pub fn attributes(&self, node: &NodeName) -> BTreeMap<String, String> {
        let mut all = node_attributes(&self.state, node, Scope::Nodes);
        all.extend(node_attributes(&self.state, node, Scope::Status));
        all.insert("#uname".to_owned(), node.0.clone());
        all.insert("#kind".to_owned(), "cluster".to_owned());
        all
    }

    /// Whether a rule holds now for a resource, on a node or regardless of nodes.
    pub fn holds(&self, rule: &Rule, lineage: &Lineage<'_>, node: Option<&NodeName>) -> bool {
        let attributes = node.map(|node| self.attributes(node));
        let agent = lineage.agent().map(|(class, provider, name)| Agent {
            class: class.into(),
            provider: provider.map(Into::into),
            name: name.into(),
        });
        let subject = Subject {
            agent: agent.as_ref(),
            ..Subject::default()
        };
        let clock = Clock::at(self.local.wall_ms / 1000);
        let condition = Condition::of(rule, &subject, &clock, &|_| None);
        match attributes {
            Some(all) => condition.holds_with(&|name| all.get(name).map(String::as_str)),
            None => condition == Condition::Always(true),
        }
    }

    /// The effective value of a meta attribute.
    pub fn meta<'c>(&self, lineage: &Lineage<'c>, name: &str) -> Option<&'c str> {
        lineage.value(SetKind::Meta, name, &|rule| self.holds(rule, lineage, None))
    }
}
