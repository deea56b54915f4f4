//! Secrets are shown to nobody, and come back where they were.

use super::*;

const TEXT: &str = "\
# passwd=tiger1 is in a comment: who comments a statement out wants it back
# primitive f stonith:external/ipmi params hostname=n1 passwd=tiger2 \\
#    passwd_method=param
primitive f stonith:external/ipmi params hostname=n1 passwd=\"ti ger\" passwd_method=param
primitive g galera params check_passwd=lion check_user=monitor op monitor interval=10s
primitive h stonith:x params password_script=/usr/bin/p passwd=/etc/secret
primitive mq ocf:rabbitmq:rabbitmq-server-ha \\
    params erlang_cookie=SALTY default_vhost=openstack # a note
node n1 attributes my_password=bear
primitive fs Filesystem params device=//h/s options=\"user=u,password=puma,rw\" fstype=cifs
primitive i stonith:fence_ipmilan params hexadecimal_kg=0xF0 options=\"credentials=/etc/secret\"
primitive j stonith:fence_ipmilan params password=/Xk3puffin9
xml <primitive id=\"x\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"><instance_attributes id=\"x-i\"><nvpair id=\"x-p\" name=\"password\" value=\"a&amp;b\"/></instance_attributes></primitive>
";
const SECRETS: [&str; 10] = [
    "tiger1", "tiger2", "ti ger", "lion", "SALTY", "bear", "puma", "0xF0", "puffin", "a&amp;b",
];

#[test]
fn secrets_are_masked_wherever_they_stand_and_nothing_else_is() {
    let masked = mask(TEXT);
    for secret in SECRETS {
        assert!(!masked.contains(secret), "{secret} in\n{masked}");
    }
    assert_eq!(masked.matches(MASK).count(), SECRETS.len(), "{masked}");
    for kept in [
        "check_user=monitor",
        "passwd_method=param",
        "/usr/bin/p",
        "/etc/secret",
        "hostname=n1",
        "user=u,password=",
        "credentials=/etc/secret",
        "# a note",
    ] {
        assert!(masked.contains(kept), "{kept} is missing in\n{masked}");
    }
    let plain = "primitive a Dummy params state=/run/a\n";
    assert_eq!(mask(plain), plain);
    let starred = mask_in_place(TEXT, &[]);
    assert_eq!(starred.len(), TEXT.len());
    for secret in SECRETS {
        assert!(!starred.contains(secret), "{secret} in\n{starred}");
    }
}

#[test]
fn a_secret_in_the_wrong_place_is_shown_neither_in_the_line_nor_in_the_sentence() {
    for text in [
        "primitive f stonith:x passwd=tiger\n",
        "group g a passwd=tiger\n",
        "property passwd=\"ti`ger\" x\nlocation l a inf: n1 passwd=tiger\n",
        "primtive f stonith:x params passwd=tiger\n",
    ] {
        let (_, found) = crate::lint::check(text, &crate::lint::Facts::default());
        let masked = mask_in_place(text, &found);
        let source = crate::diag::Source {
            name: "x",
            text: &masked,
        };
        let shown = crate::diag::render_all(&found, source, false);
        assert!(!found.is_empty() && !shown.contains("ger"), "{shown}");
    }
    assert_eq!(
        mask_quoted("the `op` of `a=b` is `passwd=x`y` here"),
        "the `op` of `a=b` is `passwd=********` here"
    );
}

#[test]
fn xml_is_masked_too_and_comes_back() {
    let (document, _) = super::super::parse(TEXT);
    let xml = crate::xml::write::configuration(document.configuration());
    let masked = mask(&xml);
    for secret in SECRETS {
        assert!(!masked.contains(secret), "{secret} in\n{masked}");
    }
    assert_eq!(unmask(&masked, &xml), Ok(xml));
}

#[test]
fn a_text_that_comes_back_keeps_the_secrets() {
    assert_eq!(unmask(&mask(TEXT), TEXT).as_deref(), Ok(TEXT));
    // What was changed around them does not matter.
    let edited = mask(TEXT).replace("check_user=monitor ", "");
    let back = unmask(&edited, TEXT).unwrap();
    assert_eq!(back, TEXT.replace("check_user=monitor ", ""));
}

#[test]
fn comments_may_hold_anything() {
    for text in [
        "# primitive f stonith:x params passwd=dGlnZQ== passwd=\"a b=c\n#passwd=\u{e9}=\n",
        "## don't: passwd=\u{e9}x'y \u{1f600}=1\n\u{feff}#\u{e9}passwd=x\n",
        "primitive a Dummy \\\n # params passwd=tiger \\\n params state=x\n",
        "# xml <nvpair id=\"a\" name=\"passwd\" value=\"tiger\"/>\n",
        "# n1's BMC: passwd=tiger\n",
        "# use \"passwd=tiger\" there\n",
        "# # primitive f stonith:x params passwd=tiger\n",
    ] {
        let masked = mask(text);
        assert!(
            masked.contains(MASK) && !masked.contains("tige"),
            "{masked}"
        );
        assert_eq!(unmask(&masked, text).as_deref(), Ok(text));
        assert_eq!(mask_in_place(text, &[]).len(), text.len());
    }
}

#[test]
fn what_a_program_says_has_none_of_its_secrets() {
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let parameters = [
        pair("passwd", "tiger"),
        pair("test_pass", "tigers"),
        pair("user", "root"),
        pair("password", "abc"),
        pair(
            "additional_parameters",
            "--skip-x --wsrep-sst-auth=sst:puma",
        ),
    ];
    assert_eq!(
        mask_said("root: -p tigers, tiger; sst:puma abc", &parameters),
        "root: -p ********, ********; ******** abc"
    );
    let spans = |value: &str| -> Vec<String> {
        let found = within_written(value, Form::Word).into_iter();
        found
            .map(|it| value[it.span.start..it.span.end].to_owned())
            .collect()
    };
    assert_eq!(spans("user=u,password=pu;ma,uid=7"), ["pu;ma"]);
    assert_eq!(spans("password=a&amp;b"), ["a&amp;b"]);
    assert_eq!(spans("--password=x --skip-y token=z"), ["x", "z"]);
    assert_eq!(spans("user=u,password=\"four\",rw=1"), ["four"]);
    assert_eq!(spans("\"password=fo\"ur"), ["fo", "ur"]);
}

/// Its own quotes stay, and what needs others does not get between them.
#[test]
fn a_secret_in_a_pair_that_is_quoted_as_a_whole_is_masked_too() {
    let text = "primitive x stonith:x params \"passwd=tig er\" 'pass=lion' ip=1\n";
    let masked = "primitive x stonith:x params \"passwd=********\" 'pass=********' ip=1\n";
    assert_eq!(mask(text), masked);
    assert_eq!(unmask(masked, text).as_deref(), Ok(text));
    assert!(!mask_in_place(text, &[]).contains("er"));
    let quoted = "primitive x stonith:x params passwd=\"tig er\" pass=lion ip=1\n";
    assert!(unmask(masked, quoted).is_err());
    let plain = quoted.replace("\"tig er\"", "tiger");
    assert_eq!(
        unmask(masked, &plain),
        Ok(masked.replacen(MASK, "tiger", 1).replacen(MASK, "lion", 1))
    );
}

#[test]
fn a_password_that_looks_like_a_placeholder_is_shown_nowhere() {
    let shown = |value: &str| {
        let text = format!("primitive f stonith:x params passwd={value}\n");
        let (_, found) = crate::lint::check(&text, &crate::lint::Facts::default());
        let masked = mask_in_place(&text, &found);
        let source = crate::diag::Source {
            name: "x",
            text: &masked,
        };
        crate::diag::render_all(&found, source, false)
    };
    for value in [
        "WINTER_2024",
        "\"WINTER_2024 CHANGEME\"",
        "\"xxx WINTER_2024\"",
    ] {
        let shown = shown(value);
        assert!(!shown.contains("WINTER"), "{shown}");
    }
    for value in ["ADD_PASSWORD_HERE", "\"CHANGEME\""] {
        let shown = shown(value);
        assert!(shown.contains(value), "{shown}");
    }
}

/// What is escaped in one form is not what it means in the other.
#[test]
fn a_secret_that_changes_its_form_is_taken_only_where_it_reads_the_same() {
    let in_form = |value: &str| {
        format!(
            "xml <primitive id=\"x\"><instance_attributes id=\"x-instance_attributes\"><nvpair id=\"x-instance_attributes-passwd\" name=\"passwd\" value=\"{value}\"/></instance_attributes></primitive>\n"
        )
    };
    let new = "primitive x stonith:x params passwd=********\n";
    assert_eq!(
        unmask(new, &in_form("tiger")).as_deref(),
        Ok("primitive x stonith:x params passwd=tiger\n")
    );
    assert!(unmask(new, &in_form("a&amp;b")).is_err());
}

#[test]
fn a_second_value_in_the_same_place_is_masked_too() {
    let masked = mask("primitive f stonith:x params passwd=tiger passwd=lion\n");
    assert!(
        !masked.contains("tiger") && !masked.contains("lion"),
        "{masked}"
    );
}

#[test]
fn a_mask_for_nothing_is_refused() {
    for new in [
        "primitive other stonith:fence_ipmilan params password=********\n",
        "node n2 attributes my_password=********\n",
        "primitive f stonith:external/ipmi params hostname=\"********\"\n",
        "xml <nvpair id=\"new\" name=\"passwd\" value=\"********\"/>\n",
    ] {
        assert!(unmask(new, TEXT).is_err(), "{new}");
    }
    // Who is shown masks only keeps them: what he sends back is not taken by the cluster.
    assert_eq!(unmask(&mask(TEXT), &mask(TEXT)), Ok(mask(TEXT)));
    assert!(unmask("# ******** all about n1 ********\nnode n1\n", TEXT).is_ok());
}

#[test]
fn a_comparison_shows_which_secret_changes_and_not_what_it_is() {
    let (before, after) = mask_both(TEXT, &TEXT.replace("lion", "wolf"));
    assert!(
        before.contains("check_passwd=******** check_user"),
        "{before}"
    );
    assert!(
        after.contains("check_passwd=********(changed) check_user"),
        "{after}"
    );
    assert_eq!(after.matches("(changed)").count(), 1, "{after}");
    assert!(!after.contains("wolf"), "{after}");
}

#[test]
fn the_usual_short_forms_name_a_secret_too() {
    for name in [
        "passphrase",
        "db_pwd",
        "ROOT_PW",
        "pwd",
        "auth_key",
        "ring_authkey",
    ] {
        let text = format!("primitive p ocf:own:Agent params {name}=tiger\n");
        assert!(!mask(&text).contains("tiger"), "{name}");
    }
    for name in ["passphrase_file", "auth", "key", "pwm"] {
        assert!(!is_secret(name), "{name}");
    }
}

/// Values with each password in `«»`.
const INLINE: [&str; 38] = [
    "--broker amqp://app:«one»@192.0.2.7/ -p«two»",
    "mysql+pymysql://nova:«p%40ss»@db/nova?charset=utf8",
    "redis://:«tiger»@h:6379/0",
    "rabbit://a:«one»@h1:5672,b:«two»@h2:5672/v",
    "rabbit://h0:5672,b:«two»@h2:5672/v",
    "http://a:«one»@h1,http://b:«two»@h2",
    "amqp://u:«p@s:s/w#r?d»@[2001:db8::1]:5672/",
    "amqp://u:«1234»@h",
    "amqp://u:«12,ab»@h",
    "amqp://u:«a;pwd=b»@h/x",
    "amqp://u:«a&b<c»@h/x",
    "smtp://ann@example.org:«tiger»@mail",
    "--url=https://u:«tiger»@h/?mail=a@b",
    "jdbc:postgresql://h/db?password=«tiger»&ssl=true",
    "postgresql://h/db?user=u&password=«ti?ger»",
    "--dsn app:«tiger»@tcp(h:3306)/db",
    "-p«secret»",
    "-p«password» -h db",
    "-uroot -p«1234» db",
    "-p«dGlnZQ==» db",
    "-p«tig\u{e9}r!$»",
    "-u root -p'«ti ger»' db",
    "-u root -p\"«ti ger»\" db",
    "-c 'mysql -p«tiger»' x 'y'",
    "-p «tiger» ssh h",
    "--password «tiger» --verbose",
    "--db-password '«ti ger»' db",
    "--password=«tiger» --verbose",
    "-password «tiger»",
    "--requirepass «tiger»",
    "--env=PGPASSWORD=«tiger»",
    "OPTIONS=-p«tiger»",
    "curl -u ann:«tiger» http://h/",
    "--user=ann:«tiger»",
    "-U ann%«tiger»",
    "-H h -U admin -P «tiger» power status",
    "redis-cli -a «tiger» ping",
    "-H 'Authorization: Bearer «tiger»' http://h/",
];

/// A value of `INLINE`, and the same with masks.
fn plain_and_masked(marked: &str) -> (String, String) {
    let pieces = marked.split(['«', '»']).enumerate();
    let masked = pieces.map(|(number, piece)| if number % 2 == 1 { MASK } else { piece });
    (marked.replace(['«', '»'], ""), masked.collect())
}

fn statement(value: &str) -> String {
    let value = value.replace('"', "\\\"");
    format!("primitive app anything params cmdline_options=\"{value}\" user=u\n")
}

#[test]
fn passwords_in_urls_and_options_are_masked_in_every_form_and_come_back() {
    let as_xml =
        |text: &str| crate::xml::write::configuration(super::super::parse(text).0.configuration());
    for marked in INLINE {
        let (plain, masked) = plain_and_masked(marked);
        assert_eq!(mask_parameter("options", &plain), masked);
        let (plain, masked) = (statement(&plain), statement(&masked));
        for (plain, masked) in [
            (as_xml(&plain), as_xml(&masked)),
            (format!("# {plain}"), format!("# {masked}")),
            (plain, masked),
        ] {
            assert_eq!(mask(&plain), masked);
            assert_eq!(unmask(&masked, &plain), Ok(plain));
        }
    }
}

#[test]
fn ports_paths_and_addresses_are_not_taken_for_passwords() {
    for value in [
        "http://h:8080/users/a@b",
        "ssh://git@h:22/x",
        "http://[2001:db8::1]:80/a@b",
        "gcomm://n1:4567,n2:4567",
        "-p 3306 -P3306 -p8080:80 -p 192.0.2.1:53:53/udp -p tcp",
        "-p /run/x.pid -pidfile /run/x.pid -port=80 --port 80 -p -v",
        "--password-file /etc/x --no-password db --password /etc/x",
        "--user 27:27 -u mysql:mysql",
        "nginx:1.27@sha256:abc rabbit@n1 systemd:getty@tty1 mailto:a@b h:/srv/a@b",
        "db-primary x-pool",
    ] {
        assert_eq!(mask_parameter("options", value), value);
    }
}

#[test]
fn passwords_are_masked_outside_parameters_too() {
    for marked in [
        "alert a \"/usr/bin/x\" to \"https://u:«tiger»@h/?a=b\"\n",
        "primitive a systemd:getty@tty1 description=\"see http://u:«tiger»@h\"\n",
        "node n1 attributes backup=ftp://u:«tiger»@h\n",
        "# test it with mysql -uroot -p«tiger» or at http://u:«lion»@h\n",
    ] {
        let (plain, masked) = plain_and_masked(marked);
        assert_eq!(mask(&plain), masked);
        assert_eq!(unmask(&masked, &plain).as_ref(), Ok(&plain));
        let xml = crate::xml::write::configuration(super::super::parse(&plain).0.configuration());
        assert!(!mask(&xml).contains("tiger"), "{}", mask(&xml));
        assert_eq!(unmask(&mask(&xml), &xml), Ok(xml));
    }
    let text = "primitive a Dummy params fake=-u root -ptiger http://u:tiger@h\n";
    let (_, found) = crate::lint::check(text, &crate::lint::Facts::default());
    let source = crate::diag::Source {
        name: "x",
        text: &mask_in_place(text, &found),
    };
    let shown = crate::diag::render_all(&found, source, false);
    assert!(!shown.contains("tiger"), "{shown}");
}

#[test]
fn an_edit_around_a_masked_password_keeps_it_or_is_refused() {
    let present = statement("amqp://a:one@h1 mysql://b:two@h2 -pthree");
    let back = |value: &str| unmask(&statement(&value.replace('#', MASK)), &present);
    for (edited, meant) in [
        (
            "-p# mysql://b:#@h2 amqp://a:#@h1",
            "-pthree mysql://b:two@h2 amqp://a:one@h1",
        ),
        ("mysql://b:#@other -v", "mysql://b:two@other -v"),
        ("amqp://a:new@h1 -p#", "amqp://a:new@h1 -pthree"),
    ] {
        assert_eq!(back(edited), Ok(statement(meant)));
    }
    for edited in ["ftp://c:#@h3", "-x#", "amqp://a:#", "-p#x", "--password #"] {
        assert!(back(edited).is_err(), "{edited}");
    }
    // Between other quotes the stored password would read differently.
    let present = "primitive app anything params cmdline_options='-pa\"b'\n";
    assert!(unmask(&statement(&format!("-p{MASK}")), present).is_err());
}

#[test]
fn a_program_does_not_show_the_password_of_its_url() {
    let parameters = [("url".to_owned(), "amqp://u:p%40ss@h -ptiger".to_owned())];
    assert_eq!(
        mask_said("p%40ss, p@ss and tiger", &parameters),
        "********, ******** and ********"
    );
}
