//! A state transfer that outlasts the 30 minutes of `up` and `reboot`. Their clocks run faster, and the hosts' do not.

use std::time::Instant;

use quorate_e2e::galera::Services;

use super::database::sql;
use super::{common, on_site, until};

const SPEED: u64 = 15;

const FAKETIME: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1";

#[test]
fn up_and_reboot_wait_while_a_transfer_moves() {
    on_site(Services::Database, |scene| {
        scene.judged("a slow state transfer", |scene| {
        let ([donor, joiner], workstation) = (scene.roles(), scene.workstation());
        sql(donor, "CREATE TABLE demo.large (n INT PRIMARY KEY, v BLOB); INSERT INTO demo.large SELECT seq, RANDOM_BYTES(1000) FROM demo.seq_1_to_20000");
        workstation.share_access(donor).unwrap();
        std::fs::copy(FAKETIME, donor.path("/root/faketime.so").unwrap()).unwrap();
        donor.shell("tc qdisc add dev service root handle 1: htb && tc class add dev service parent 1: classid 1:1 htb rate 2mbit &&
            tc filter add dev service parent 1: protocol ip u32 match ip dport 4444 0xffff flowid 1:1").unwrap();
        joiner.shell("rm /var/lib/mysql/grastate.dat /var/lib/mysql/ib*; sync -f /var/lib/mysql").unwrap();
        let speed = format!("+0 x{SPEED}");
        let program = common::program().unwrap().canonicalize().unwrap();
        let name = program.file_name().unwrap().to_str().unwrap();
        let clock = [("FAKETIME", speed.as_str()), ("FAKETIME_ONLY_CMDS", name)];
        let script = format!("LD_PRELOAD=/root/faketime.so FAKETIME='{speed}' FAKETIME_ONLY_CMDS=quorate exec quorate --yes reboot {}", joiner.name());
        let mut reboot = donor.command(["sh", "-c", &script]).unwrap().spawn().unwrap();
        until("the transfer has begun", || joiner.runs("mbstream"));
        let mut up = workstation.up(&[]).env("LD_PRELOAD", FAKETIME).envs(clock).spawn().unwrap();
        let began = Instant::now();
        while began.elapsed().as_secs() * SPEED < 40 * 60 {
            assert_eq!([up.try_wait().unwrap(), reboot.try_wait().unwrap()], [None; 2]);
            std::thread::sleep(std::time::Duration::from_secs(1));
        }
        let shown = scene.quorate("status");
        assert!(shown.contains("is receiving the data") && !shown.contains("quorate restart"), "{shown}");
        donor.shell("tc qdisc del dev service root").unwrap();
        assert_eq!([up.wait().unwrap().code(), reboot.wait().unwrap().code()], [Some(0); 2]);
    });
    });
}
