//! One of two Galera servers continues alone only if it has every acknowledged row.

use quorate_e2e::galera::{self, Agents, Services};
use quorate_lab::Host;

use super::hardware::{remove_fencing, wait_for_release};
use super::{PATIENCE, Scene, on_site, until};

/// The host's heartbeats are not affected. The rules last until they are deleted.
const CUT_GALERA: &str = "nft 'add table inet cut_galera; \
    add chain inet cut_galera input { type filter hook input priority -10; }; \
    add rule inet cut_galera input tcp dport 4567 drop; \
    add rule inet cut_galera input tcp sport 4567 drop'";

/// What the server's log has for each of the two ways to continue without a majority.
const DECLARED: &str = "pc.bootstrap=YES";
const RESTORED: &str = "re-bootstrapping prim";

#[test]
fn a_server_that_lacks_rows_never_forms_the_primary_component() {
    on_site(Services::Database, |scene| {
        scene.case("`up` removes the fence devices", remove_fencing);
        scene.judged("the writer of two loses power", lost_writer);
        scene.judged("the same after their link has failed", lost_link_and_writer);
        scene.judged("a paused server outlives the writer", paused_server);
        scene.judged("a server misses a run of the arbitrator", stale_view);
    });
}

fn lost_writer(scene: &Scene<'_>) {
    let [writer, other] = scene.gather();
    stop_arbitrator(scene, writer, 2);
    continues_alone(scene, other, || writer.pull_cord().unwrap());
    writer.plug_cord().unwrap();
    start_arbitrator(scene);
}

/// The survivor is outside the primary component before it could evict the writer, so it must set `pc.bootstrap`.
fn lost_link_and_writer(scene: &Scene<'_>) {
    let [writer, other] = scene.gather();
    stop_arbitrator(scene, writer, 2);
    let before = count_in_log(other, DECLARED);
    continues_alone(scene, other, || {
        writer.shell(CUT_GALERA).unwrap();
        wait_for_component(other, 1, "non-Primary");
        writer.pull_cord().unwrap();
    });
    assert!(count_in_log(other, DECLARED) > before);
    writer.plug_cord().unwrap();
    start_arbitrator(scene);
}

fn paused_server(scene: &Scene<'_>) {
    let [writer, other] = scene.gather();
    stop_arbitrator(scene, writer, 2);
    let before = declarations(other);
    continues_alone(scene, writer, || other.freeze().unwrap());
    writer.pull_cord().unwrap();
    other.thaw().unwrap();
    waits_for_writer(scene, other, before);
    writer.plug_cord().unwrap();
    start_arbitrator(scene);
}

/// The other server keeps its lease. Its supervisor sees a view of two and a stopped arbitrator, both before and afterwards.
fn stale_view(scene: &Scene<'_>) {
    let [writer, other] = scene.gather();
    stop_arbitrator(scene, writer, 2);
    let before = declarations(other);
    let supervisor = (other.run(["pgrep", "-f", "ocf-agent galera supervise"])).unwrap();
    other.run(["kill", "-STOP", supervisor.trim()]).unwrap();
    start_arbitrator(scene);
    wait_for_size(writer, 3);
    other.shell(CUT_GALERA).unwrap();
    wait_for_size(writer, 2);
    stop_arbitrator(scene, writer, 1);
    scene.judge.wait_served(PATIENCE).unwrap();
    writer.pull_cord().unwrap();
    wait_for_release(scene.tiebreaker(), writer);
    other.run(["kill", "-CONT", supervisor.trim()]).unwrap();
    waits_for_writer(scene, other, before);
    other.shell("nft delete table inet cut_galera").unwrap();
    writer.plug_cord().unwrap();
    start_arbitrator(scene);
}

/// After `fault`, the same process serves the clients as a primary component of one.
fn continues_alone(scene: &Scene<'_>, survivor: &Host, fault: impl FnOnce()) {
    let process = survivor.process("mariadbd");
    fault();
    wait_for_size(survivor, 1);
    scene.judge.wait_served(PATIENCE).unwrap();
    assert_eq!(survivor.process("mariadbd"), process);
}

fn waits_for_writer(scene: &Scene<'_>, stale: &Host, declarations_before: usize) {
    until("the stale server waits for the writer", || {
        assert_eq!(declarations(stale), declarations_before);
        let problems = scene.list("status", "blocked");
        (problems.iter()).any(|problem| problem["code"] == "galera-may-be-ahead")
    });
    eprintln!("{}", scene.quorate("galera report"));
    assert_eq!(declarations(stale), declarations_before);
}

/// How often the server has formed a primary component without a majority, or was told to.
fn declarations(host: &Host) -> usize {
    count_in_log(host, DECLARED) + count_in_log(host, RESTORED)
}

fn count_in_log(host: &Host, text: &str) -> usize {
    let log = galera::server_log(host, Agents::Native).unwrap();
    log.matches(text).count()
}

fn stop_arbitrator(scene: &Scene<'_>, writer: &Host, size_afterwards: usize) {
    let tiebreaker = scene.tiebreaker();
    (tiebreaker.run(["quorate", "--yes", "standby", tiebreaker.name()])).unwrap();
    wait_for_size(writer, size_afterwards);
    (tiebreaker.run(["quorate", "tool", "crm_resource", "--wait"])).unwrap();
    // The servers confirm their view at their next turn, and publish nothing about it.
    std::thread::sleep(std::time::Duration::from_secs(2));
}

fn start_arbitrator(scene: &Scene<'_>) {
    let tiebreaker = scene.tiebreaker();
    (tiebreaker.run(["quorate", "online", tiebreaker.name()])).unwrap();
}

fn wait_for_size(server: &Host, size: usize) {
    wait_for_component(server, size, "Primary");
}

fn wait_for_component(server: &Host, size: usize, status: &str) {
    let query = "mariadb --defaults-file=/etc/quorate/database.cnf --skip-column-names \
        -e \"SHOW STATUS WHERE Variable_name IN ('wsrep_cluster_size', 'wsrep_cluster_status')\"";
    until(&format!("a {status} component has {size}"), || {
        let answer = server.shell(query).unwrap_or_default();
        let values = answer.lines().filter_map(|line| line.split('\t').nth(1));
        values.eq([size.to_string().as_str(), status])
    });
}
