use proptest::prelude::*;

use super::*;

const HOUR: i64 = 3600;
const START: i64 = 500_000 * HOUR;
const RETENTION: i64 = 72 * HOUR;

fn schedule(seed: &str) -> Schedule {
    Schedule {
        seed: seed.to_owned(),
        period_s: NonZeroU32::new(86_400).unwrap(),
        retention_s: RETENTION as u32,
    }
}

#[derive(Clone)]
struct Controller(Vec<Stored>);

impl Controller {
    /// As `keystone-manage fernet_setup` has left it, long ago.
    fn set_up() -> Self {
        let stored = |(number, key): (u64, &str)| Stored {
            number,
            key: key.to_owned(),
            written_s: 0,
        };
        Self(vec![stored((0, "staged")), stored((1, "first"))])
    }

    fn signing(&self) -> String {
        let highest = self.0.iter().max_by_key(|it| it.number);
        highest.unwrap().key.clone()
    }

    fn accepts(&self, key: &str) -> bool {
        self.0.iter().any(|it| it.key == key)
    }

    /// Returns the key that signed after each change.
    fn renew(&mut self, schedule: &Schedule, now_s: i64, goal: Goal) -> Vec<String> {
        let mut signed = Vec::new();
        for edit in schedule.edits(&self.0, now_s, goal) {
            let (Edit::Write(number, _) | Edit::Remove(number)) = edit;
            self.0.retain(|it| it.number != number);
            if let Edit::Write(number, key) = edit {
                let written_s = now_s;
                self.0.push(Stored {
                    number,
                    key,
                    written_s,
                });
            }
            signed.push(self.signing());
        }
        signed
    }
}

/// The expected key is from `printf 'fernet 86400 1' | openssl sha256 -hmac seed -binary | basenc --base64url`.
#[test]
fn the_derivation_is_fixed() {
    assert_eq!(
        schedule("seed").key(1),
        "ZpIzn0z_-Cocwsx7To95J6JB8QFhO60ni8EctEavY74="
    );
}

#[test]
fn accepting_never_changes_the_signing_key() {
    let mut controller = Controller::set_up();
    let signed = controller.renew(&schedule("a"), START, Goal::Accept);
    assert!(!signed.is_empty() && signed.iter().all(|key| key == "first"));
    assert_eq!(schedule("a").edits(&controller.0, START, Goal::Accept), []);
}

#[test]
fn keys_change_every_period_and_old_ones_go() {
    let (schedule, mut controller) = (schedule("a"), Controller::set_up());
    let mut signed = Vec::new();
    for now_s in (0..30).map(|day| START + day * 24 * HOUR) {
        controller.renew(&schedule, now_s, Goal::Follow);
        assert_eq!(schedule.edits(&controller.0, now_s, Goal::Follow), []);
        assert!(!signed.contains(&controller.signing()));
        signed.push(controller.signing());
    }
    assert!(controller.0.len() <= 12, "{:?}", controller.0);
    assert!(!controller.accepts("first") && !controller.accepts(&signed[24]));
}

proptest! {
    /// In each step, hours pass, the second controller may be down, and the operator may change the seed if both are up.
    #[test]
    fn every_running_controller_accepts_every_valid_token(
        steps in proptest::collection::vec((1..24_i64, proptest::bool::weighted(0.6), proptest::bool::weighted(0.1)), 1..60),
    ) {
        let mut all = [Controller::set_up(), Controller::set_up()];
        let (mut now_s, mut current) = (START, schedule(""));
        let mut tokens = vec![(now_s, "first".to_owned())];
        let mut was_down = false;
        for (index, (hours, is_down, changes_seed)) in steps.into_iter().enumerate() {
            let running = if is_down && index > 0 { 1 } else { 2 };
            now_s += if index > 0 { hours * HOUR } else { 0 };
            // A host renews its keys at boot, before Keystone starts.
            if was_down && running == 2 {
                all[1].renew(&current, now_s, Goal::Follow);
            }
            was_down = running == 1;
            let mut goals = vec![Goal::Follow];
            if index == 0 || changes_seed && running == 2 {
                current = schedule(&index.to_string());
                goals.insert(0, Goal::Accept);
            }
            for (goal, host) in goals.into_iter().flat_map(|goal| (0..running).map(move |host| (goal, host))) {
                let mut signed = vec![all[host].signing()];
                signed.extend(all[host].renew(&current, now_s, goal));
                tokens.extend(signed.into_iter().map(|key| (now_s, key)));
                // A late controller signs with the last period's key, which costs its tokens one period.
                tokens.retain(|(at_s, _)| now_s - at_s < RETENTION - 24 * HOUR);
                for (controller, (_, key)) in all[..running].iter().flat_map(|it| tokens.iter().map(move |token| (it, token))) {
                    prop_assert!(controller.accepts(key), "step {index}");
                }
            }
        }
    }
}
