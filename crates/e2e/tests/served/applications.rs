//! Real applications on the database site.

use quorate_e2e::Counts;
use quorate_e2e::Fault;
use quorate_e2e::applications::{self, Application, Deployment, Endpoint, Visitor};
use quorate_e2e::galera::Services;
use quorate_e2e::saved::wait_healthy;
use quorate_lab::Host;
use serde_json::Value;

use super::database::sql;
use super::{PATIENCE, Scene, on_site, until};

#[test]
fn applications_are_installed_and_survive_a_switchover_and_a_pulled_cord() {
    on_site(Services::Database, |scene| {
        let workstation = scene.workstation();
        let accounts = applications::declare(&workstation, &Application::ALL).unwrap();
        let endpoint = Endpoint::of_site(&workstation);
        let deployments = applications::install(scene.lab, &accounts, &endpoint).unwrap();
        scene.judge.approve("the installers");
        scene.judge.watch(&deployments).unwrap();

        let counts = counted(scene, "no fault", || {
            wordpress_finds_its_privacy_page(visitor(&deployments, Application::WordPress));
            django_truncates_dates_in_a_named_zone(visitor(&deployments, Application::Django));
        });
        assert!(counts.values().all(|requests| requests.failed == 0));

        // The switchover then moves the writer away from the address, and the first cord brings them together again.
        let [holder, other] = scene.gather();
        scene.judge.take_counts();
        counted(scene, "a switchover", || {
            scene.switch_over();
            assert_eq!(scene.roles()[0].name(), other.name());
        });
        mediawiki_finds_its_pages(visitor(&deployments, Application::MediaWiki));
        counted(scene, "the writer's cord is pulled", || {
            writer_loses_power(scene, other);
        });
        counted(scene, "the same while it has the address", || {
            assert_eq!(scene.servers()[0].name(), holder.name());
            writer_loses_power(scene, holder);
        });
        counted(scene, "a restore test", || {
            let [_, other] = scene.roles();
            other
                .shell("quorate database verify --restore >&2")
                .unwrap();
        });
        the_judge_notices_a_loss_in_each_application(scene);
    });
}

/// Runs a case, after which the site must be healthy.
fn counted(scene: &Scene<'_>, name: &str, case: impl FnOnce()) -> Counts {
    eprintln!("== {name}");
    case();
    wait_healthy(scene.lab).unwrap();
    // A pool can fail later, on an idle connection that the case has broken.
    for _ in 0..5 {
        scene.judge.wait_served(PATIENCE).unwrap();
    }
    let counts = scene.judge.approve(name);
    for application in Application::ALL {
        assert_ne!(counts[application.name()].succeeded, 0);
    }
    counts
}

fn writer_loses_power(scene: &Scene<'_>, host: &Host) {
    let [writer, other] = scene.roles();
    assert_eq!(writer.name(), host.name());
    Fault::PullCord.inject(writer).unwrap();
    until("the other server is the writer", || {
        scene.list("status", "galera")[0]["writer"] == other.name()
    });
    scene.judge.wait_served(PATIENCE).unwrap();
    writer.plug_cord().unwrap();
}

fn visitor(deployments: &[Deployment], application: Application) -> &Visitor {
    deployments
        .iter()
        .find(|deployment| deployment.account().application == application)
        .unwrap()
        .visitor()
}

/// The installer assumes that its third post gets the id 3.
fn wordpress_finds_its_privacy_page(administrator: &Visitor) {
    let settings = administrator.read("/wp-admin/options-privacy.php").unwrap();
    let selected = settings
        .split_once("<select name='page_for_privacy_policy'")
        .and_then(|(_, rest)| rest.split_once("</select>"))
        .and_then(|(options, _)| options.split_once("selected=\"selected\">"))
        .and_then(|(_, rest)| rest.split('<').next());
    assert_eq!(selected, Some("Privacy Policy"));
}

fn django_truncates_dates_in_a_named_zone(visitor: &Visitor) {
    assert_eq!(
        visitor.read("/day?time=2026-07-15T22:30:00Z&zone=Europe/Berlin"),
        Ok("2026-07-16T00:00:00+02:00".to_owned())
    );
}

/// MediaWiki creates its search index with MyISAM, whose rows would not reach the new writer.
fn mediawiki_finds_its_pages(visitor: &Visitor) {
    let titles = |list: &str, options: &str| {
        let path = format!("/api.php?action=query&format=json&list={list}&{options}");
        let answer: Value = serde_json::from_str(&visitor.read(&path).unwrap()).unwrap();
        let pages = answer["query"][list].as_array().unwrap().iter();
        Vec::from_iter(pages.map(|page| page["title"].clone()))
    };
    let oldest = &titles("allpages", "apprefix=Entry&aplimit=1")[0];
    let found = titles("search", "srwhat=title&srsearch=Entry&srlimit=max");
    assert!(found.contains(oldest), "{oldest} is not in {found:?}");
    // The installer indexes this page right after it has created the table.
    assert_eq!(
        titles("search", "srwhat=title&srsearch=Main"),
        ["Main Page"]
    );
}

fn the_judge_notices_a_loss_in_each_application(scene: &Scene<'_>) {
    sql(
        scene.roles()[0],
        "DELETE FROM wordpress.wp_posts WHERE post_title LIKE 'Entry %' ORDER BY ID LIMIT 1;
         DELETE FROM mediawiki.page WHERE page_title LIKE 'Entry%' ORDER BY page_id LIMIT 1;
         DELETE FROM django.journal_entry ORDER BY id LIMIT 1;
         DELETE FROM hikaricp.entries ORDER BY id LIMIT 1;
         DELETE FROM mysql2.entries ORDER BY id LIMIT 1",
    );
    let breaches = scene.judge.losses_and_silences();
    assert_eq!(scene.judge.lost(), Application::ALL.len(), "{breaches:#?}");
}
