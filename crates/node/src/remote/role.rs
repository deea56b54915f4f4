//! What each request needs, at one place, and what a remote client is.

use quorate_core::api::admin::{Access, Request, Response};
use quorate_core::api::section::Topic;
use quorate_core::api::service::Record;
use quorate_core::state::ClusterState;
use quorate_model::crm;

use crate::local::frame;

/// What a client may do. Each role includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// See the state; secrets in the configuration are masked.
    Read,
    /// Stop, start, restart, move, clean up, put in standby, fence; secrets are masked.
    Operate,
    /// Everything.
    Configure,
}

impl Role {
    /// The word for it.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Operate => "operate",
            Self::Configure => "configure",
        }
    }

    /// From the word.
    #[must_use]
    pub fn parse(word: &str) -> Option<Self> {
        [Self::Read, Self::Operate, Self::Configure]
            .into_iter()
            .find(|role| role.as_str() == word)
    }

    /// The longest request that is decoded for this role: what is decoded may take many times its length, and only who may
    /// change the configuration sends long texts.
    #[must_use]
    pub fn request_bytes_max(self) -> usize {
        match self {
            Self::Read | Self::Operate => 64 << 10,
            Self::Configure => frame::REQUEST_BYTES_MAX,
        }
    }

    /// The least role that may ask this. A new kind of request does not compile until somebody has thought of it.
    #[must_use]
    pub fn needed(request: &Request) -> Self {
        match request {
            Request::State | Request::Watch => Self::Read,
            Request::Attribute {
                access: Access::Get,
                name,
                ..
            } if !crm::is_secret_note(name) => Self::Read,
            Request::Attribute {
                access: Access::Get,
                ..
            } => Self::Configure,
            Request::Attribute { .. }
            | Request::Standby { .. }
            | Request::Maintenance { .. }
            | Request::Move { .. }
            | Request::Ban { .. }
            | Request::Clear { .. }
            | Request::Cleanup { .. }
            | Request::Reprobe { .. }
            | Request::Run { .. }
            | Request::Restart { .. }
            | Request::Fence { .. }
            | Request::FenceCheck { .. }
            | Request::Transfer { .. }
            | Request::Ticket { .. } => Self::Operate,
            Request::Record { record, .. } if matches!(&**record, Record::Section { key, .. } if key.topic == Topic::GaleraInspection) => {
                Self::Operate
            }
            // To vouch that a machine is off is to risk the data; the rest decides who is in and what runs.
            Request::ConfirmFenced { .. }
            | Request::Apply { .. }
            | Request::Token { .. }
            | Request::Admit { .. }
            | Request::Remove { .. }
            | Request::Shutdown
            | Request::Level { .. }
            | Request::Rights { .. }
            | Request::Record { .. }
            | Request::Recover { .. } => Self::Configure,
        }
    }
}

/// A remote operator as his certificate names him.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operator {
    /// Name.
    pub name: String,
    /// What he may.
    pub role: Role,
}

impl Operator {
    /// The request under this operator's own name, or why not.
    ///
    /// # Errors
    /// The role does not reach: (reason, help).
    pub fn authorize(&self, request: Request) -> Result<Request, (String, String)> {
        let needed = Role::needed(&request);
        if self.role < needed {
            return Err((
                format!(
                    "permission denied: `{}` has the role `{}`, but this request requires `{}`",
                    self.name,
                    self.role.as_str(),
                    needed.as_str()
                ),
                "use a certificate with that role; an administrator can create one with `quorate client add` on a server".to_owned(),
            ));
        }
        Ok(self.signed(request))
    }

    /// What a client says of itself counts nothing: the ledger has the certificate's name.
    fn signed(&self, mut request: Request) -> Request {
        let own = format!("{} (remote)", self.name);
        match &mut request {
            Request::Apply { who, .. }
            | Request::Attribute { who, .. }
            | Request::Standby { who, .. }
            | Request::Maintenance { who, .. }
            | Request::Move { who, .. }
            | Request::Ban { who, .. }
            | Request::Clear { who, .. }
            | Request::Cleanup { who, .. }
            | Request::Reprobe { who, .. }
            | Request::Run { who, .. }
            | Request::Restart { who, .. }
            | Request::Fence { who, .. }
            | Request::ConfirmFenced { who, .. }
            | Request::Token { who, .. }
            | Request::Remove { who, .. }
            | Request::Ticket { who, .. }
            | Request::Level { who, .. }
            | Request::Rights { who, .. }
            | Request::Recover { who, .. } => *who = own,
            Request::State
            | Request::Watch
            | Request::Admit { .. }
            | Request::Transfer { .. }
            | Request::Shutdown
            | Request::Record { .. }
            | Request::FenceCheck { .. } => {}
        }
        request
    }

    /// The response as this operator may see it.
    #[must_use]
    pub fn seen(&self, response: Response) -> Response {
        if self.role == Role::Configure {
            return response;
        }
        match response {
            Response::State { state, mut local } => match ClusterState::decode(&state) {
                Ok(mut decoded) => {
                    decoded.document.text = crm::mask(&decoded.document.text);
                    // Hashes of tokens open nothing, and are nobody's business.
                    decoded.tokens.clear();
                    // It has digests of the secrets.
                    decoded.services.iter_mut().for_each(|it| it.site = None);
                    // Made of the secrets, too: a mask would look like a changed parameter, and a password could be guessed.
                    for status in decoded.nodes.values_mut() {
                        for noted in [
                            &mut status.permanent,
                            &mut status.transient,
                            &mut status.private,
                        ] {
                            for (name, value) in noted {
                                *value = crm::mask_attribute(name, value);
                            }
                        }
                        for record in status.resources.values_mut() {
                            for operation in record.operations.values_mut() {
                                operation.digests = None;
                                // An earlier release may have stored these without masks.
                                operation.output = crm::mask_inline(&operation.output);
                                operation.exit_reason = crm::mask_inline(&operation.exit_reason);
                            }
                        }
                    }
                    for change in &mut decoded.changes {
                        change.what = crm::mask_inline(&change.what);
                    }
                    for report in &mut local.unrecorded {
                        report.result.digests = None;
                    }
                    for holder in decoded
                        .holders
                        .values_mut()
                        .flat_map(|nodes| nodes.values_mut())
                    {
                        holder.brought = None;
                    }
                    Response::State {
                        state: decoded.encode_for_clients(),
                        local,
                    }
                }
                Err(_) => Response::Refused {
                    code: None,
                    reason: "cannot mask the secrets in the cluster state".to_owned(),
                    help: "run the command on a server".to_owned(),
                },
            },
            Response::Conflict {
                revision,
                text,
                who,
            } => Response::Conflict {
                revision,
                text: crm::mask(&text),
                who,
            },
            Response::Value(value) => {
                Response::Value(value.map(|value| crm::mask_parameter("", &value)))
            }
            other => other,
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::admin::{Lifetime, LocalView, OnErrors};
    use quorate_core::api::event::Digests;
    use quorate_core::state::Holder;

    use super::*;

    fn operator(role: Role) -> Operator {
        Operator {
            name: "ann".into(),
            role,
        }
    }

    fn apply() -> Request {
        Request::Apply {
            text: String::new(),
            based_on: None,
            errors: OnErrors::Refuse,
            who: "root@n1".into(),
        }
    }

    #[test]
    fn a_role_reaches_as_far_as_it_says_and_no_further() {
        let cleanup = || Request::Cleanup {
            resource: None,
            node: None,
            who: "root@n1".into(),
        };
        assert!(operator(Role::Read).authorize(Request::State).is_ok());
        assert!(operator(Role::Read).authorize(cleanup()).is_err());
        assert!(operator(Role::Operate).authorize(cleanup()).is_ok());
        let (reason, _) = operator(Role::Operate).authorize(apply()).unwrap_err();
        assert!(
            reason.contains("`operate`") && reason.contains("`configure`"),
            "{reason}"
        );
        match operator(Role::Configure).authorize(apply()).unwrap() {
            Request::Apply { who, .. } => assert_eq!(who, "ann (remote)"),
            other => panic!("{other:?}"),
        }
    }

    /// A digest is made of all parameters, so that a password can be guessed by it.
    #[test]
    fn who_may_not_configure_sees_no_digest_wherever_it_is_kept() {
        let digests = Digests {
            all: "d1ge57".into(),
            ..Digests::default()
        };
        let mut state = ClusterState::default();
        let holder = Holder {
            brought: Some(Box::new(digests.clone())),
            ..Holder::default()
        };
        state
            .holders
            .entry("vm".into())
            .or_default()
            .insert("n1".into(), holder);
        let status = state.nodes.entry("n1".into()).or_default();
        let record = status.resources.entry("vm".into()).or_default();
        record.operations.entry("start".into()).or_default().digests = Some(digests);
        let times_seen = |role| {
            let (state, local) = (state.encode(), LocalView::default());
            match operator(role).seen(Response::State { state, local }) {
                Response::State { state, .. } => {
                    String::from_utf8_lossy(&state).matches("d1ge57").count()
                }
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(
            [Role::Read, Role::Operate, Role::Configure].map(times_seen),
            [0, 0, 2]
        );
    }

    #[test]
    fn who_may_not_configure_sees_no_secret() {
        let mut state = ClusterState::default();
        state.document.text =
            "primitive f stonith:external/ipmi params hostname=n1 passwd=tiger\n".into();
        state.tokens.insert("hash".into(), 1);
        let noted = &mut state.nodes.entry("n1".into()).or_default().permanent;
        noted.insert("db_password".into(), "tiger".into());
        let response = || Response::State {
            state: state.encode(),
            local: LocalView::default(),
        };
        let seen = |role| match operator(role).seen(response()) {
            Response::State { state, .. } => ClusterState::decode(&state).unwrap(),
            other => panic!("{other:?}"),
        };
        assert!(!seen(Role::Operate).document.text.contains("tiger"));
        let noted = |role| seen(role).nodes["n1"].permanent["db_password"].clone();
        assert_eq!(noted(Role::Operate), crm::MASK);
        assert_eq!(noted(Role::Configure), "tiger");
        let get = |name: &str| Request::Attribute {
            node: "n1".into(),
            name: name.to_owned(),
            access: Access::Get,
            lifetime: Lifetime::Forever,
            who: String::new(),
        };
        assert!(
            operator(Role::Operate)
                .authorize(get("db_password"))
                .is_err()
        );
        assert!(operator(Role::Read).authorize(get("db")).is_ok());
        let count = "fail-count-token-flush#monitor_10000";
        assert!(operator(Role::Read).authorize(get(count)).is_ok());
        assert!(seen(Role::Operate).tokens.is_empty());
        assert!(seen(Role::Configure).document.text.contains("tiger"));
    }
}
