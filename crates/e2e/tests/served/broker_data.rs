//! A broker loses its files.

use quorate_e2e::galera::Services;

use super::{PATIENCE, invocation, on_site, signal, until};

const UNIT: &str = "rabbitmq-server";

#[test]
fn a_broker_without_its_data_stays_stopped_until_it_is_added_again() {
    on_site(Services::Keystone, |scene| {
        let ([first, second, third], empty) = (
            [0, 1, 2].map(|it| &scene.lab.hosts()[it]),
            "find /var/lib/rabbitmq -mindepth 1 -delete; true",
        );
        scene.case("its cookie is changed while it runs", |scene| {
            let before = invocation(first, UNIT);
            first
                .shell("printf other >/var/lib/rabbitmq/.erlang.cookie")
                .unwrap();
            scene.wait_for_problem("file-changed", first.name());
            scene.up(&["--yes"], 0, "The site is up");
            assert_eq!(invocation(first, UNIT), before);
        });
        scene.case("it ends after its directory is emptied", |scene| {
            third.shell(empty).unwrap();
            signal(third, UNIT, "KILL");
            until("its start is refused", || {
                third
                    .run(["cat", "/var/log/rabbitmq/rabbitmq-server.log"])
                    .unwrap()
                    .contains("the data of this broker is missing")
            });
            scene.wait_for_problem("data-missing", third.name());
            scene.judge.wait_served(PATIENCE).unwrap();
            scene.up(&["--yes"], 0, "remove tiebreaker");
        });
        scene.case("another still runs on deleted files", |scene| {
            first.shell(empty).unwrap();
            scene.wait_for_problem("data-missing", first.name());
            scene.up(&["--yes"], 0, "The site is up");
        });
        scene.judged("the two new copies serve the clients alone", |scene| {
            scene.up(&[], 0, "No changes");
            second.pull_cord().unwrap();
            scene.judge.wait_served(PATIENCE).unwrap();
            second.plug_cord().unwrap();
        });
    });
}
