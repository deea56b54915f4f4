//! Brokers that accept messages, although their clients cannot work.

use quorate_e2e::galera::Services;

use super::{invocation, on_site, until};

const UNIT: &str = "rabbitmq-server";

/// The process that would pause this broker learns of the partition only after its end, as in a cut of about 12 s.
const SHORT_PARTITION: &str = "Others = nodes(), sys:suspend(rabbit_node_monitor), \
    [erlang:set_cookie(It, wrong) || It <- Others], [erlang:disconnect_node(It) || It <- Others], timer:sleep(5000), \
    [erlang:set_cookie(It, erlang:get_cookie()) || It <- Others], [net_adm:ping(It) || It <- Others], sys:resume(rabbit_node_monitor).";

/// A full disk can have this effect.
const END_REPLICAS: &str = "ok = supervisor:terminate_child(ra_systems_sup, quorum_queues).";

#[test]
fn a_broker_that_is_split_off_or_delivers_nothing_is_restarted() {
    on_site(Services::Keystone, |scene| {
        let [first, second] = scene.servers();
        for (name, host, fault, code, what) in [
            (
                "a short partition",
                first,
                SHORT_PARTITION,
                "broker-split",
                first.name(),
            ),
            (
                "all its replicas end",
                second,
                END_REPLICAS,
                "instance-not-answering",
                "messages",
            ),
        ] {
            let eval = |text| host.run(["rabbitmqctl", "eval", text]).unwrap();
            scene.case(name, |scene| {
                let before = invocation(host, UNIT);
                eval(fault);
                scene.wait_for_problem(code, what);
                until("it is restarted", || invocation(host, UNIT) != before);
            });
            eval(
                "[_, _, _] = mnesia:system_info(running_db_nodes), true = is_pid(whereis(openstack_judge)).",
            );
        }
    });
}
