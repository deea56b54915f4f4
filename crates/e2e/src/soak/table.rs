//! How often each kind of fault came, and for how long the service was away.

use std::collections::BTreeMap;
use std::fmt::Write;

use crate::bench::median;
use crate::driver::FaultResult;

/// One line a kind, in the order of their names; two faults at a time count for the second.
pub fn of(results: &[FaultResult]) -> String {
    let mut kinds: BTreeMap<&str, (Vec<f64>, usize)> = BTreeMap::new();
    for result in results {
        let kind = result.name.rsplit('+').next().unwrap_or_default();
        let (outages, failed) = kinds.entry(kind).or_default();
        outages.push(result.outage_s);
        *failed += usize::from(!result.problems.is_empty());
    }
    let mut text = format!(
        "{:<22} {:>5} {:>9} {:>9}\n",
        "kind", "times", "median s", "max s"
    );
    for (kind, (outages, failed)) in kinds {
        let times = outages.len();
        let max = outages.iter().copied().fold(0.0, f64::max);
        let median = median(outages).unwrap_or_default();
        let verdict = match failed {
            0 => String::new(),
            failed => format!("  {failed} not survived"),
        };
        let _ = writeln!(
            text,
            "{kind:<22} {times:>5} {median:>9.2} {max:>9.2}{verdict}"
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_has_one_line_and_two_at_a_time_count_for_the_second() {
        let result = |name: &str, outage_s, problem: &[&str]| FaultResult {
            name: name.to_owned(),
            outage_s,
            problems: problem.iter().map(ToString::to_string).collect(),
            ..FaultResult::default()
        };
        let table = of(&[
            result("reboot", 2.0, &[]),
            result("reboot", 1.0, &["lost"]),
            result("reboot", 4.0, &[]),
            result("reboot+then-apply", 3.0, &[]),
        ]);
        let lines: Vec<Vec<&str>> = table
            .lines()
            .map(|line| line.split_whitespace().collect())
            .collect();
        assert_eq!(
            lines[1],
            ["reboot", "3", "2.00", "4.00", "1", "not", "survived"]
        );
        assert_eq!(lines[2], ["then-apply", "1", "3.00", "3.00"]);
        assert_eq!(lines.len(), 3);
    }
}
