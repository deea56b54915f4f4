//! Compares the checksums of all tables between the source and each server of the site.

use quorate_backup::compare::checksum_query;
use quorate_mariadb::statement::qualified;
use quorate_mariadb::{Database, Login};

use crate::load::Logins;
use crate::source::{connect, members};
use crate::target::Target;
use crate::{
    Error, LONG, Names, Progress, Result, SHORT, check_interrupt, column, is_among, value,
};

fn sums(
    database: &mut Database,
    tables: &[[String; 3]],
    is_source: bool,
    progress: Progress<'_>,
) -> Result<Vec<Vec<String>>> {
    database.query("SET time_zone = '+00:00'", SHORT)?;
    let sum = |(index, [old, new, query]): (usize, &[String; 3])| {
        check_interrupt()?;
        progress(&format!(
            "comparing {new}, table {} of {}",
            index + 1,
            tables.len()
        ));
        Ok(database
            .query(
                &format!("{query} {}", if is_source { old } else { new }),
                LONG,
            )?
            .concat())
    };
    tables.iter().enumerate().map(sum).collect()
}

/// What was found equal.
pub struct Compared {
    pub tables: usize,
    pub rows: u64,
    /// The site's servers, by their names in Galera.
    pub servers: Vec<String>,
}

/// Only the servers that are in the cluster now are compared.
pub fn run(
    target: &mut Target,
    source: Option<Database>,
    names: &Names,
    logins: &Logins,
    progress: Progress<'_>,
) -> Result<Compared> {
    let (own, mut tables) = (&mut target.database, Vec::new());
    for (old, new) in names {
        for name in column(
            own,
            &format!(
                "SELECT table_name FROM information_schema.tables WHERE table_type NOT IN ('VIEW', 'SEQUENCE') AND {}",
                is_among("table_schema", [new])
            ),
        )? {
            tables.push([
                qualified(old, &name),
                qualified(new, &name),
                checksum_query(own, &qualified(new, &name))?,
            ]);
        }
    }
    let login = Login {
        host: String::new(),
        port: value(own, "SELECT @@port")?
            .parse()
            .map_err(Error::failed)?,
        user: logins.owner.user.clone(),
        password: logins.password.clone(),
        is_plain: false,
        trusted: std::fs::read_to_string(value(own, "SELECT @@ssl_ca")?).ok(),
    };
    let mut servers = Result::<Vec<_>>::from_iter(
        members(own, &login)?
            .iter()
            .map(|it| Ok((it.host.clone(), connect(it)?))),
    )?;
    if servers.is_empty() {
        servers.push(("the site".to_owned(), Database::own(&target.socket)?));
    }
    let count = servers.len();
    let nodes = servers
        .iter_mut()
        .map(|(_, server)| value(server, "SELECT @@wsrep_node_name"));
    let nodes = Result::from_iter(nodes)?;
    servers.extend(source.map(|it| ("the source".to_owned(), it)));
    let tables = &tables;
    let all = std::thread::scope(|scope| {
        let threads = Vec::from_iter(servers.iter_mut().enumerate().map(|(index, it)| {
            scope.spawn(move || sums(&mut it.1, tables, index == count, progress))
        }));
        Result::<Vec<_>>::from_iter(
            threads
                .into_iter()
                .map(|it| it.join().expect("it does not panic")),
        )
    })?;
    for (other, (name, _)) in all.iter().zip(&servers) {
        let differing = Vec::from_iter(
            (0..tables.len())
                .filter(|at| other[*at] != all[0][*at])
                .map(|at| &*tables[at][1]),
        );
        if !differing.is_empty() {
            return Err(Error::failed(format!("{name} has other rows than {} in {}", servers[0].0, differing.join(", ")))
                .help("stop the source's clients during the copy; or convert its tables to InnoDB, and use --follow"));
        }
    }
    Ok(Compared {
        tables: tables.len(),
        rows: all[0]
            .iter()
            .filter_map(|it| it.first()?.parse::<u64>().ok())
            .sum(),
        servers: nodes,
    })
}
