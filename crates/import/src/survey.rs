//! Examines the source and the site, and changes neither.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::Serialize;

use crate::accounts::{self, Accounts, Identity, Rules};
use crate::dump::{Dump, Facts, INTERNAL, Reader};
use crate::finding::{Finding, Kind};
use crate::load::{self, Transactions};
use crate::record::{self, Record};
use crate::script::{Script, Scripts};
use crate::source::{Server, Source};
use crate::target::{Target, Traits};
use crate::trial::{self, Sample, Trial};
use crate::{
    AccountOptions, Error, Names, Progress, Result, cloud, column, differences, is_among, value,
};

/// What the operator asks for.
pub struct Request {
    /// Where the data is.
    pub source: Source,
    /// Empty for all.
    pub databases: Names,
    /// The source keeps serving until a cutover.
    pub follows: bool,
    /// About accounts.
    pub account_options: AccountOptions,
    /// A copy of the source's `/etc/keystone`.
    pub keystone: Option<PathBuf>,
}

/// What an import would do.
#[derive(Serialize)]
pub struct Survey {
    /// What it copies.
    pub databases: Names,
    /// An estimate of the dump's size.
    pub bytes: u64,
    /// The users that it creates.
    pub accounts: BTreeSet<String>,
    /// The obstacles come first.
    pub findings: BTreeSet<Finding>,
    #[serde(skip)]
    pub(crate) rules: Rules,
    #[serde(skip)]
    pub(crate) source_accounts: Accounts,
    #[serde(skip)]
    pub(crate) scripts: Vec<Script>,
    #[serde(skip)]
    pub(crate) owner: Identity,
    #[serde(skip)]
    pub(crate) transactions: Transactions,
    /// The objects that will fail for clients, each with the cause.
    #[serde(skip)]
    pub(crate) unusable: BTreeMap<String, String>,
}

fn require_all(chosen: &Names, found: &Names) -> Result {
    match chosen.keys().find(|it| !found.contains_key(*it)) {
        Some(name) => Err(Error::failed(format!(
            "the source has no database `{name}` that can be imported"
        ))
        .help("--plan without --database lists them")),
        None if found.is_empty() => Err(Error::failed("the source has no database to import")
            .help("check that the dump is complete, or that the account has SELECT on *.*")),
        None => Ok(()),
    }
}

/// Reads the definitions of a server, or else the scripts.
fn definitions(
    request: &Request,
    server: Option<&mut Server>,
    scripts: &[Script],
    traits: &Traits,
    progress: Progress<'_>,
) -> Result<(Sample, Facts)> {
    let chosen = &request.databases;
    if let Some(name) = chosen
        .keys()
        .chain(chosen.values())
        .find(|it| INTERNAL.contains(&it.as_str()))
    {
        return Err(
            Error::failed(format!("the database `{name}` belongs to the server"))
                .help("leave it out; accounts are copied without it"),
        );
    }
    let reader = match server {
        Some(server) => {
            let all = column(&mut server.database, "SHOW DATABASES")?
                .into_iter()
                .filter(|it| !INTERNAL.contains(&&**it) && !it.starts_with("#mysql50#"));
            let found = all
                .filter(|it| chosen.is_empty() || chosen.contains_key(it))
                .map(|it| (it.clone(), it))
                .collect();
            require_all(chosen, &found)?;
            Reader::of_output(server.dump(&found, &["--no-data"])?, traits.packet_bytes)
        }
        None => Reader::of_scripts(scripts, traits.packet_bytes),
    };
    let (mut dump, mut all) = (Dump::new(reader, chosen, traits), Sample::default());
    while let Some(statement) = dump.next()? {
        progress(&format!("reading {}", statement.subject));
        all.add(statement);
    }
    if dump.facts.bytes == 0 {
        return Err(Error::failed(format!("{} is empty", request.source))
            .help("check that the export has succeeded, and copy it again"));
    }
    require_all(chosen, &dump.facts.databases)?;
    Ok((all, dump.facts))
}

/// The size of the rows, and that of the tables.
fn sizes(server: &mut Server, names: &Names) -> Result<[u64; 2]> {
    let sums = column(
        &mut server.database,
        &format!(
            "SELECT SUM(data_length), SUM(data_length + index_length) FROM information_schema.tables WHERE {}",
            is_among("table_schema", names.keys())
        ),
    )?;
    Ok([0, 1].map(|at| sums.get(at).and_then(|it| it.parse().ok()).unwrap_or(0)))
}

fn replaced_definers(facts: &Facts, owner: &Identity) -> Option<Finding> {
    Kind::Note.listing(
        &format!(
            "the locked account {}, which has privileges only on the imported databases, replaces these definers",
            owner.user
        ),
        &Vec::from_iter(facts.replaced_definers.iter().map(Identity::sql)),
        "if their routines or triggers use other databases, grant it those privileges afterwards",
    )
}

/// Finds all obstacles at once.
pub fn run(request: &Request, target: &mut Target, progress: Progress<'_>) -> Result<Survey> {
    if let Some(record) = Record::latest(&mut target.database)? {
        return Err(
            Error::failed(format!("the import from {} has not ended", record.source)).help(
                "`quorate status` shows its state; `quorate database import --cancel` removes it",
            ),
        );
    }
    let traits = target.traits()?;
    let (mut server, scripts) = match &request.source {
        Source::Server(login) => (Some(Server::connect(login)?), Scripts::default()),
        Source::Files { paths, chosen } => {
            (None, Scripts::open(paths, chosen, traits.packet_bytes)?)
        }
    };
    if let Some(server) = &mut server
        && let Some(obstacle) = server.missing_privileges(false)?
    {
        return Err(Error::failed(obstacle.what).help(obstacle.fix));
    }
    let (sample, facts) = definitions(request, server.as_mut(), &scripts.all, &traits, progress)?;
    let (names, mut findings) = (&facts.databases, facts.findings.clone());
    let databases = Vec::from_iter(names.values().cloned());
    let owner = load::owner_for(&mut target.database, &databases)?;
    let transactions = match facts.has_rollback {
        true => Transactions::AsWritten,
        false => Transactions::Batched,
    };
    findings.extend(scripts.findings);
    findings.extend(replaced_definers(&facts, &owner));
    progress("comparing the settings, and searching for large rows");
    let source = server.as_mut().map(|server| &mut server.database);
    findings.extend(differences::find(
        &mut target.database,
        source,
        &facts,
        request.follows,
    )?);

    progress("trying the definitions on a scratch server");
    let mut trial = Trial::start(target)?;
    let logins = trial.create_logins(&facts, &owner)?;
    findings.extend(trial.run(&sample, &facts, &logins, transactions)?);
    findings.extend(trial.advice(target, &databases)?);
    findings.extend(target.names_in_use(&databases)?);
    findings.extend(cloud::missing_keys(request.keystone.as_deref(), &databases));

    let (source_accounts, [bytes, stored]) = match &mut server {
        Some(server) => {
            if request.follows {
                findings.extend(server.missing_privileges(true)?);
                findings.extend(server.obstacles_to_following(names)?);
            }
            findings.extend(cloud::other_releases(&mut server.database, names.iter())?);
            (
                accounts::read(&mut server.database, "mysql", names)?,
                sizes(server, names)?,
            )
        }
        None => {
            findings.extend(cloud::other_releases(
                &mut trial.database,
                databases.iter().zip(&databases),
            )?);
            (
                accounts::read(&mut trial.database, trial::ACCOUNTS, names)?,
                [facts.bytes, facts.bytes * 3 / 2],
            )
        }
    };
    let (is_proxied, own) = (traits.is_galera, &mut target.database);
    // The rows also pass through the binary log.
    let room = quorate_backup::disk::require_room(
        value(own, "SELECT @@datadir")?.as_ref(),
        stored + bytes,
    );
    findings.extend(
        room.err()
            .map(|it| Kind::Obstacle.of(it.message, "enlarge the file system on each server")),
    );

    let access = accounts::access(own, &databases)?;
    let wide = Vec::from_iter(
        access
            .iter()
            .filter(|it| it.is_pattern)
            .map(|it| it.holder.sql()),
    );
    findings.extend(Kind::Obstacle.listing(
        "through a wildcard, these accounts of the site could write during the import",
        &wide,
        "grant their databases by name",
    ));
    let rules = Rules {
        account_options: request.account_options.clone(),
        databases,
        definers: facts.definers,
        declared: access
            .into_iter()
            .filter(|grant| !grant.holder.is_internal())
            .map(|it| it.holder.user)
            .collect(),
        importer: server.map(|it| it.login.user),
        is_proxied,
        plugins: column(
            own,
            "SELECT plugin_name FROM information_schema.plugins WHERE plugin_type = 'AUTHENTICATION' AND plugin_status = 'ACTIVE'",
        )?,
    };
    let plan = rules.plan(&source_accounts, &record::present(own)?);
    let unusable = trial.unusable(&logins, &plan, &rules.databases)?;
    findings.extend(unusable.iter().map(|(object, cause)| {
        Kind::Change.of(
            format!("{object} will fail for clients: {cause}"),
            "correct or drop it at the source, or grant its definer the privileges afterwards",
        )
    }));
    findings.extend(plan.findings);
    Ok(Survey {
        databases: facts.databases,
        bytes,
        accounts: plan.logins.into_iter().map(|it| it.user).collect(),
        findings,
        rules,
        source_accounts,
        scripts: scripts.all,
        owner,
        transactions,
        unusable,
    })
}
