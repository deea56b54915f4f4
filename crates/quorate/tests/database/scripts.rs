//! Imports of scripts, compared with what the `mariadb` client loads, and the definers of what is imported.

use quorate_e2e::moving::scripts;

use super::import::{as_user, pair, run, site};

/// A database's definitions and rows, without what an import changes on purpose.
fn contents(database: &str) -> String {
    format!(
        "mariadb-dump --no-defaults -S $socket --skip-comments --routines --events --order-by-primary {database} \
        | sed -E 's/DEFINER=`(root|quorate_owner_[a-z]+)`@`[^`]*`/DEFINER=owner/; s/ENGINE=MyISAM/ENGINE=InnoDB/'"
    )
}

/// Python writes the zip archives, since not every machine has `zip`.
const PACK: &str = r"tar czf cinema.tar.gz cinema; tar cf all.tar cinema staff model.sql
    python3 -m zipfile -c cinema.zip cinema; head -c -30 cinema.zip >cut.zip; touch empty.sql
    mkdir windows; for file in staff/*; do sed 's/$/\r/' $file | iconv -t UTF-16 >windows/${file#*/}; done
    mariadb-dump --no-defaults -S $socket --compact --routines --events --databases shop >compact.sql";

#[test]
fn a_script_gives_what_the_client_loads() {
    let Some((old, site)) = pair("import-scripts") else {
        return;
    };
    let at_old = |script: &str| {
        let socket = old.directory.join("socket");
        site.shell(&format!("socket={}; {script}", socket.display()))
            .unwrap()
    };
    let settings = "SET GLOBAL log_bin_trust_function_creators = 1, GLOBAL time_zone = '+03:00'";
    site.sql(settings).unwrap();
    old.sql(&format!("{settings}; CREATE DATABASE blog; CREATE USER editor@localhost; GRANT ALL ON blog.* TO editor@localhost")).unwrap();
    at_old(&format!(
        "cp -r {}/* .; {PACK}
        client=\"mariadb --no-defaults --default-character-set=utf8mb4 -S $socket\"
        cat cinema/cinema-{{schema,data}}.sql | $client; $client <model.sql; $client blog <web-exports.sql
        cp -r staff plain; cd plain; sed -i 's/$/\\r/' *; $client <staff.sql",
        scripts().display()
    ));
    for (options, expected) in [
        ("all.tar", "--script FIRST,SECOND"),
        ("all.tar --script nothing.sql", "its scripts are: cinema/"),
        ("model.sql --script model.sql", "needs an archive"),
        ("cut.zip", "unzip -d"),
        ("empty.sql", "is empty"),
        ("web-exports.sql", "--database NAME"),
        (
            "cinema/cinema-data.sql cinema/cinema-schema.sql",
            "cinema.movie at line 8 of cinema/cinema-data.sql",
        ),
    ] {
        run(&site, &format!("import {options} --yes"), &[expected]);
    }
    for (database, options) in [
        ("cinema", "cinema/cinema-schema.sql cinema/cinema-data.sql"),
        ("cinema", "cinema.zip"),
        ("cinema", "cinema.tar.gz"),
        ("staff", "staff/staff.sql"),
        ("staff", "windows"),
        ("staff", "all.tar --script staff.sql"),
        ("blog", "web-exports.sql --database blog"),
        ("shed", "model.sql"),
        ("shop", "compact.sql"),
    ] {
        run(&site, &format!("import {options} --yes"), &["\"rows\":"]);
        let dump = contents(database);
        let loaded = site.shell(&format!("socket=run/socket; {dump}")).unwrap();
        let expected = at_old(&dump).replace(" ROW_FORMAT=FIXED", "");
        let differing = loaded
            .lines()
            .zip(expected.lines())
            .find(|(ours, theirs)| ours != theirs);
        assert!(loaded == expected, "{options}: {differing:#?}");
        run(&site, "repair-definers --plan", &["\"definers\":[]"]);
        site.sql(&format!("DROP DATABASE {database}")).unwrap();
    }
    run(
        &site,
        "import model.sql --database shed=barn --yes",
        &["\"rows\":2"],
    );
    site.sql("INSERT INTO barn.tool (id) VALUES (2)").unwrap();
}

#[test]
fn a_script_has_no_more_rights_than_its_databases_need() {
    let Some(site) = site("import-rights") else {
        return;
    };
    site.sql(
        "CREATE USER neighbour; GRANT ALL ON d.* TO neighbour; INSERT INTO d.t (n) VALUES (1)",
    )
    .unwrap();
    let state = || {
        site.sql("SHOW DATABASES; SELECT n FROM d.t; SELECT User FROM mysql.global_priv ORDER BY 1")
            .unwrap()
    };
    let before = state();
    // With many rows, the plan does not judge a call, so the site itself must refuse it.
    let rows = format!(
        "CREATE TABLE t (n INT PRIMARY KEY); DELETE FROM t WHERE {}0;",
        " ".repeat(5 << 20)
    );
    for script in [
        "CREATE DEFINER=root@localhost PROCEDURE p() CREATE DATABASE elsewhere; CALL p();",
        "CREATE DEFINER=neighbour@localhost TRIGGER g AFTER INSERT ON t FOR EACH ROW DELETE FROM d.t; INSERT INTO t VALUES (1);",
        "CREATE DEFINER=new@localhost PROCEDURE p() DELETE FROM d.t; CALL p();",
        "EXECUTE IMMEDIATE 'CREATE DEFINER=root@localhost PROCEDURE p() DELETE FROM d.t'; CALL p();",
        "DELIMITER //\nCREATE DEFINER=new@localhost VIEW v AS SELECT 1; EXECUTE IMMEDIATE 'CREATE DEFINER=root@localhost PROCEDURE p() DELETE FROM d.t'; CALL p()//",
        "SELECT 1 INTO OUTFILE 'written';",
    ] {
        std::fs::write(site.path("a.sql"), format!("{rows}\n{script}")).unwrap();
        run(&site, "import a.sql --database own --yes", &["denied"]);
        assert_eq!(state(), before, "{script}");
    }
}

#[test]
fn objects_work_after_an_import_and_after_the_repair_of_their_definers() {
    let Some(site) = site("import-definers") else {
        return;
    };
    let export = scripts().join("web-exports.sql");
    let import = |database| format!("import {} --database {database} --yes", export.display());
    run(
        &site,
        &import("shop"),
        &["quorate_owner_shop", "\"rows\":1"],
    );
    site.sql("CREATE USER app IDENTIFIED BY 'app-secret'; GRANT ALL ON shop.* TO app")
        .unwrap();
    let uses = || {
        [
            "SELECT n > 0 FROM post_count",
            "SELECT twice(2)",
            "INSERT INTO post (body) VALUES (1)",
        ]
        .map(|statement| as_user(&site, "app", statement).is_some())
    };
    assert_eq!(uses(), [true; 3]);
    let owner = site
        .sql("SHOW CREATE USER quorate_owner_shop; SHOW GRANTS FOR quorate_owner_shop")
        .unwrap();
    assert!(
        owner.contains("ACCOUNT LOCK") && owner.contains("GRANT USAGE ON *.*"),
        "{owner}"
    );

    site.sql("DROP USER quorate_owner_shop, editor@localhost; CREATE DEFINER = quorate_import VIEW shop.old AS SELECT 1 AS n;
        CREATE ROLE gone; CREATE DEFINER = gone PROCEDURE shop.p() DO 1; DROP ROLE gone;
        CREATE DEFINER = app@localhost VIEW shop.covered AS SELECT 1; CREATE DEFINER = x@y SQL SECURITY INVOKER VIEW shop.invoked AS SELECT 1").unwrap();
    assert_eq!(uses(), [false; 3]);
    let plan = run(
        &site,
        "repair-definers --plan",
        &["the trigger shop.measure"],
    );
    let users = plan["definers"]
        .as_array()
        .unwrap()
        .iter()
        .map(|definer| &definer["user"]);
    assert_eq!(
        Vec::from_iter(users),
        ["editor", "gone", "quorate_import", "quorate_owner_shop"]
    );
    run(&site, "repair-definers", &["not confirmed"]);
    run(&site, "repair-definers --yes", &["\"failures\":[]"]);
    // A later import leaves the repaired accounts alone.
    run(&site, &import("other"), &["\"rows\":1"]);
    assert_eq!(uses(), [true; 3]);
    assert!(
        as_user(
            &site,
            "app",
            "SELECT * FROM old, covered, invoked; CALL p()"
        )
        .is_some()
    );
    run(&site, "repair-definers", &["\"definers\":[]"]);
}

#[test]
fn the_plan_names_what_will_fail_for_clients() {
    let Some((old, site)) = pair("import-unusable") else {
        return;
    };
    old.sql("REVOKE TRIGGER, EXECUTE, SELECT ON shop.* FROM author@localhost")
        .unwrap();
    let import = format!("import --from {} --password-file password", old.from);
    let failing = [
        "trigger shop.noted will fail",
        "routine shop.place will fail",
    ];
    old.sql("DROP VIEW shop.total, shop.numbers").unwrap();
    run(&site, &format!("{import} --plan"), &failing);
    run(&site, &format!("{import} --yes"), &["\"rows\":7"]);
    std::fs::write(
        site.path("a.sql"),
        "CREATE TABLE t (n INT); CREATE VIEW v AS SELECT n FROM t; DROP TABLE t;",
    )
    .unwrap();
    run(
        &site,
        "import a.sql --database own --plan",
        &["view own.v will fail"],
    );
}
