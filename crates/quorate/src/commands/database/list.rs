//! `quorate database list`.

use std::path::Path;

use quorate_backup::archive::Archive;
use quorate_backup::binlog::Transaction;
use quorate_backup::catalog::{Base, Catalog, Log, stamp};
use quorate_backup::{now_ms, plan, size, utc, verify};
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use serde_json::{Value, json};

use super::{Source, with_progress};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// List the schema changes of this recent period instead, such as `2h`, to find the point before a mistake.
    #[arg(long, value_name = "DURATION", value_parser = quorate_status::duration::parse)]
    schema_changes: Option<u64>,
    #[command(flatten)]
    source: Source,
}

pub fn base_json(base: &Base) -> Value {
    json!({
        "id": stamp(base.began_ms),
        "timeline": base.timeline,
        "gtid": base.gtid(base.last).to_string(),
        "began_ms": base.began_ms,
        "finished_ms": base.finished_ms,
        "node": base.host,
        "bytes": base.file.bytes,
    })
}

pub fn transaction_json(it: &Transaction) -> Value {
    json!({"gtid": it.gtid.to_string(), "time_ms": it.time_ms, "statement": it.statement})
}

pub fn transaction_line(it: &Transaction) -> String {
    format!("{}  {}  {}", it.gtid, utc(it.time_ms), it.statement)
}

pub fn run(args: &Args, config: &Path, context: &Context) -> Result {
    let archive = args.source.open(config)?;
    let catalog = with_progress(|_| archive.catalog())?;
    if let Some(period_ms) = args.schema_changes {
        let since_ms = now_ms().saturating_sub(period_ms.try_into().unwrap_or(i64::MAX));
        return schema_changes(&archive, &catalog, since_ms, context);
    }
    let problems = [catalog.damage.clone(), verify::gaps(&catalog)].concat();
    if context.json {
        let ended = catalog.timelines.iter().filter_map(|(number, it)| {
            let end = it.end.as_ref()?;
            Some(json!({"timeline": number, "at_ms": end.at_ms, "reason": end.reason}))
        });
        let list = json!({
            "spans": plan::spans(&catalog),
            "bases": Vec::from_iter(catalog.bases().map(base_json)),
            "ended": Vec::from_iter(ended),
            "tested": plan::proofs(&catalog),
        "last_test": catalog.jobs.proven,
            "problems": problems,
        });
        println!("{list}");
    } else {
        print!("{}", text(&catalog));
        problems.iter().for_each(|it| println!("PROBLEM: {it}"));
    }
    Ok(if problems.is_empty() {
        Exit::Done
    } else {
        Exit::Attention
    })
}

fn text(catalog: &Catalog) -> String {
    let (spans, mut lines) = (plan::spans(catalog), Vec::new());
    for (number, timeline) in &catalog.timelines {
        lines.push(format!("Timeline {number}"));
        for span in spans.iter().filter(|it| it.timeline == *number) {
            let to = span
                .to_ms
                .map_or("a missing file or a failure".to_owned(), utc);
            let (from, first, last) = (utc(span.from_ms), &span.from_gtid, &span.to_gtid);
            lines.push(format!(
                "  restorable   {from} to {to}  ({first} to {last})"
            ));
        }
        for proof in plan::proofs(catalog)
            .iter()
            .filter(|it| it.timeline == *number)
        {
            let (state, reason) = (
                format!("{:?}", proof.state).to_lowercase(),
                proof
                    .reason
                    .as_ref()
                    .map(|it| format!(": {it}"))
                    .unwrap_or_default(),
            );
            lines.push(format!(
                "  {state:11}  {} to {}{reason}",
                proof.from_gtid, proof.to_gtid
            ));
        }
        if timeline.bases.is_empty() {
            lines.push("  restorable   nothing, because it has no base backup".to_owned());
        }
        for base in &timeline.bases {
            let (id, bytes) = (stamp(base.began_ms), size(base.file.bytes));
            lines.push(format!(
                "  base backup  {id}  {}  {bytes}, from {}",
                base.gtid(base.last),
                base.host
            ));
        }
        lines.extend(
            (timeline.end.iter())
                .map(|it| format!("  ended        {}: {}", utc(it.at_ms), it.reason)),
        );
    }
    lines.push(match &catalog.jobs.proven {
        _ if catalog.timelines.is_empty() => "The destination has no backup.".to_owned(),
        None => "No restore has been proven yet.".to_owned(),
        Some(it) => format!(
            "Last proven restore: {}, to {}, in {:.1} s.",
            utc(it.at_ms),
            it.gtid,
            it.restore_ms as f64 / 1000.0
        ),
    });
    lines.extend((catalog.jobs.failure.iter()).map(|it| {
        format!(
            "The restore test of {} failed: {}.",
            utc(it.at_ms),
            it.reason
        )
    }));
    lines.join("\n") + "\n"
}

fn schema_changes(
    archive: &Archive,
    catalog: &Catalog,
    since_ms: i64,
    context: &Context,
) -> Result {
    let mut found = Vec::new();
    for (number, timeline) in &catalog.timelines {
        let earlier = timeline.bases.iter().rfind(|it| it.finished_ms <= since_ms);
        let is_over = (timeline.head.as_ref()).is_some_and(|it| it.complete_ms < since_ms);
        let Some(base) = earlier.or(timeline.bases.first()).filter(|_| !is_over) else {
            continue;
        };
        let (mut before, last) = (base.last, plan::last_known(timeline));
        with_progress(|progress| {
            progress(&format!("reading the logs of timeline {number}"));
            archive.scan(
                *number,
                Log {
                    after: before,
                    last,
                },
                |transaction| {
                    let before = std::mem::replace(&mut before, transaction.gtid.number);
                    if transaction.is_ddl && transaction.time_ms >= since_ms {
                        found.push((base.gtid(before).to_string(), transaction));
                    }
                    true
                },
            )
        })?;
    }
    if context.json {
        let entry = |(before, it): &(String, Transaction)| json!({"before": before, "transaction": transaction_json(it)});
        println!(
            "{}",
            json!({"schema_changes": Vec::from_iter(found.iter().map(entry))})
        );
    } else if found.is_empty() {
        println!("The archive has no schema change in this period.");
    } else {
        for (before, transaction) in &found {
            println!(
                "{}\n  to restore the moment before: --to {before}",
                transaction_line(transaction)
            );
        }
    }
    Ok(Exit::Done)
}
