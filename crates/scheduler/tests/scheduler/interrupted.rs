//! Plans that never come to their end: after what can be done at once there is news, and everything is decided anew. The cluster comes to
//! rest all the same. A plan that undoes what the last one has begun would go on for ever.

use crate::common::config;
use crate::played::{come_to_rest, small_cluster};
use proptest::prelude::*;

/// Simulator seed 1798133544277: with `db` up the app had a place and `base` was to leave it to it, for which `db` was stopped; with `db`
/// down the app had none, and `base` was to stay.
#[test]
fn what_others_need_is_not_moved_for_the_sake_of_load() {
    let known = come_to_rest(
        "property stonith-enabled=false\nnode n1\nnode n2\n\
         primitive app ocf:x:D\nprimitive base ocf:x:D\nprimitive db ocf:x:D\nclone dbs db meta promotable=true\n\
         order db-after-base Mandatory: base dbs\n\
         order app-after-db Mandatory: dbs:promote app:start\ncolocation app-with-db inf: app dbs:Promoted\n",
        usize::MAX,
    );
    let known = known.unwrap_or_else(|told| panic!("{told}"));
    let running = known
        .values()
        .filter(|did| did.operation == "start")
        .count();
    let promoted = known
        .values()
        .filter(|did| did.operation == "promote")
        .count();
    assert_eq!((running, promoted), (3, 1), "{known:?}");
}

proptest! {
    #![proptest_config(config(256))]

    #[test]
    fn a_small_cluster_comes_to_rest(small in small_cluster(), at_once in prop::sample::select(vec![1, 2, usize::MAX])) {
        let rest = come_to_rest(&small.text, at_once);
        prop_assert!(rest.is_ok(), "{}", rest.err().unwrap_or_default());
    }
}
