//! Options that are accepted but have no effect, according to the table in [`crate::options`].

use super::Linter;
use crate::cib::{AttributeSet, CloneChild, Operation, Resource, SetKind};
use crate::diag::{Code, Diagnostic, Severity, Span};
use crate::options::{self, Effect, KnownOption, Scope};

/// Where an option is written.
#[derive(Clone, Copy)]
struct Place<'a> {
    table: &'static [KnownOption],
    /// Options of this scope have no effect here.
    outside: Option<Scope>,
    owner: &'a str,
}

impl<'a> Place<'a> {
    fn new(table: &'static [KnownOption], owner: &'a str) -> Self {
        Self {
            table,
            outside: None,
            owner,
        }
    }

    fn outside(self, scope: Scope) -> Self {
        Self {
            outside: Some(scope),
            ..self
        }
    }
}

impl Linter<'_> {
    pub(super) fn effects(&mut self) {
        let configuration = self.configuration;
        for set in &configuration.options {
            self.effects_of_set(set, Place::new(options::CLUSTER, &set.id));
        }
        for set in &configuration.resource_defaults {
            self.effects_of_set(set, Place::new(options::META, &set.id));
        }
        for set in &configuration.operation_defaults {
            let place = Place::new(options::OPERATION, &set.id);
            self.effects_of_set(set, place.outside(Scope::OneOperation));
        }
        for resource in &configuration.resources {
            self.effects_of_collective(resource);
        }
        for at in 0..self.views.len() {
            self.effects_of_primitive(at);
        }
        for alert in &configuration.alerts {
            let of_recipients = alert.recipients.iter().flat_map(|it| &it.sets);
            let sets = alert.sets.iter().chain(of_recipients);
            for set in sets.filter(|set| set.kind == SetKind::Meta) {
                self.effects_of_set(set, Place::new(options::ALERT, &alert.id));
            }
        }
    }

    fn effects_of_collective(&mut self, resource: &Resource) {
        let meta = |id| Place::new(options::META, id);
        match resource {
            Resource::Group(group) => {
                self.effects_of_meta(&group.sets, meta(&group.id).outside(Scope::Clones));
            }
            Resource::Clone(clone) => {
                self.effects_of_meta(&clone.sets, meta(&clone.id));
                if let CloneChild::Group(group) = &clone.child {
                    self.effects_of_meta(&group.sets, meta(&group.id));
                }
            }
            Resource::Bundle(bundle) => self.effects_of_meta(&bundle.sets, meta(&bundle.id)),
            Resource::Primitive(_) | Resource::Template(_) => {}
        }
    }

    fn effects_of_primitive(&mut self, at: usize) {
        let view = &self.views[at];
        let (primitive, is_device) = (view.primitive, view.is_fence_device());
        let mut place = Place::new(options::META, &primitive.id);
        if view.clone.is_none() && !view.is_template {
            place = place.outside(Scope::Clones);
        }
        self.effects_of_meta(&primitive.sets, place);
        for operation in &primitive.operations.list {
            self.effects_of_operation(operation, &primitive.id);
        }
        let parameters = primitive
            .sets
            .iter()
            .filter(|set| set.kind == SetKind::Instance);
        for set in parameters.filter(|_| is_device) {
            self.effects_of_set(set, Place::new(options::FENCING_PARAMETERS, &primitive.id));
            self.unknown_device_parameters(set, &primitive.id);
        }
    }

    fn effects_of_operation(&mut self, operation: &Operation, owner: &str) {
        let place = Place::new(options::OPERATION, owner);
        for (name, value) in &operation.extra {
            self.effect(name, value, self.spans.near(&operation.id, name), place);
        }
        // The crm syntax turns attributes that it does not know, such as `can_fail`, into parameters.
        for set in &operation.sets {
            self.effects_of_set(set, place);
        }
    }

    /// Names such as `pcmk_poweroff_action` have the form of a device parameter, so no other rule reports them.
    fn unknown_device_parameters(&mut self, set: &AttributeSet, owner: &str) {
        let known = options::FENCING_PARAMETERS;
        for pair in &set.pairs {
            let name = &pair.name;
            if options::is_fencing_parameter(name) && options::find(known, name).is_none() {
                let span = pair.id.as_deref().and_then(|id| self.spans.get(id, ""));
                let diagnostic = Diagnostic::new(Code::NoEffect, format!("`{name}` has no effect"))
                    .at(span, "unknown action")
                    .help("use one of the actions `off`, `on`, `reboot`, `status` and `monitor`");
                self.push(diagnostic.about(owner));
            }
        }
    }

    fn effects_of_meta(&mut self, sets: &[AttributeSet], place: Place<'_>) {
        for set in sets.iter().filter(|set| set.kind == SetKind::Meta) {
            self.effects_of_set(set, place);
        }
    }

    fn effects_of_set(&mut self, set: &AttributeSet, place: Place<'_>) {
        for setting in self.configuration.settings(set) {
            let id = setting.pair.id.as_deref();
            let span = id.and_then(|id| self.spans.get(id, ""));
            self.effect(setting.name, setting.value, span, place);
        }
    }

    fn effect(&mut self, name: &str, value: &str, span: Option<Span>, place: Place<'_>) {
        let Some(option) = options::find(place.table, name) else {
            return;
        };
        let is_listed = |values: &[&str]| values.iter().any(|it| it.eq_ignore_ascii_case(value));
        let finding =
            |message: String, instead: &str| Diagnostic::new(Code::NoEffect, message).help(instead);
        let diagnostic = match (option.effect, option.scope) {
            (Effect::Ignored(instead), _) => finding(format!("`{name}` has no effect"), instead),
            (Effect::Record(instead), _) => finding(
                format!("`{name}` was written by Pacemaker and has no effect"),
                instead,
            )
            .weighing(Severity::Note),
            // A value of the wrong kind has its own error.
            (Effect::Only(values, instead), _)
                if !is_listed(values) && option.kind.objection(value).is_none() =>
            {
                finding(format!("`{name}={value}` has no effect"), instead)
            }
            (_, scope) if place.outside != Some(scope) => return,
            (_, Scope::Clones) => finding(
                format!("`{name}` has no effect outside a clone"),
                "set it on a clone: `clone NAME RESOURCE meta ...`",
            ),
            (_, Scope::OneOperation) => finding(
                format!("`{name}` has no effect in `op_defaults`"),
                "set it on each operation, or on the operations of an `rsc_template`",
            ),
            (_, Scope::Anywhere) => return,
        };
        self.push(diagnostic.at(span, "ignored").about(place.owner));
    }
}
