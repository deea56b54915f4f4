//! For tests of the views: what `crm_mon` prints for a given state.

use quorate_client::error::Error;
use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::state::ClusterState;

use super::cluster::Cluster;

struct Fixed<'a>(&'a (ClusterState, LocalView));

impl Cluster for Fixed<'_> {
    fn state(&mut self) -> Result<(ClusterState, LocalView), Error> {
        Ok(self.0.clone())
    }

    fn ask(&mut self, request: &Request) -> Result<Response, Error> {
        panic!("a query must not send {request:?}")
    }
}

pub(crate) fn crm_mon(view: &(ClusterState, LocalView), line: &str) -> String {
    let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    super::crm_mon::once(&arguments, &mut Fixed(view))
        .unwrap()
        .out
}
