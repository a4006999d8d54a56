//! All tests of a process share its secrets, so these use names and values of their own.

use std::fs;
use std::io::Write;

use proptest::prelude::*;

use super::*;

#[test]
fn only_the_secret_part_of_an_option_is_hidden() {
    for (name, form, secret) in [
        ("a-password", "§", "plainword"),
        ("b_TOKEN", "§", "$ \"odd\" {1}/"),
        ("c-key", "§", "Opt1onValue3"),
        ("d", "postgres://me:§@db/x", "p%40ss"),
        ("e", "https://db/x?api_key=§&mode=2", "inquery"),
        ("f", "host=db password=§ port=1", "inpairs"),
        ("g", "nats://§@db", "Opt1onValue7"),
        ("h", "--fast --requirepass § --port 1", "inflags"),
        ("i", "{\"password\": \"§\"}", "injson"),
        ("j", "redis://:§@db:1/0", "with/slash"),
    ] {
        let value = form.replace('§', secret);
        let shown = hide_option(name, &value);
        assert_eq!(
            shown,
            form.replace('§', &format!("{:?}", Secret::new(name, secret)))
        );
        assert_eq!(exposed(&shown), value);
        assert_eq!(hide_option(name, &shown), shown);
        let stored = serde_json::json!([format!("--with={name}={value}")]).to_string();
        let migrated = serde_json::json!([format!("--with={name}={shown}")]).to_string();
        assert_eq!(echoes::with_placeholders(&stored), migrated);
        assert_eq!(exposed_in_json(&migrated), stored);
    }
}

#[test]
fn other_values_stay_readable() {
    for (name, value) in [
        ("isolation", "read-committed"),
        ("fencing-token", "off"),
        ("max-token", "100"),
        ("password", ""),
        ("password-encryption", "scram-sha-256"),
        ("sort-key", "name"),
        ("commit", "0123abcd4567"),
        ("private-key", env!("CARGO_MANIFEST_DIR")),
        ("url", "http://me@db:80/a@b?x=1"),
        ("url", "http://db:80/a@b"),
    ] {
        assert_eq!(hide_option(name, value), value);
    }
    let argv = [
        "psql",
        "--no-password",
        "db",
        "--password",
        "-v",
        "PASSWORD=$OWN psql",
    ];
    assert_eq!(hide_arguments(&argv.map(String::from)), argv);
}

#[test]
fn the_secrets_of_a_command_are_hidden() {
    for (number, line) in [
        "t|--password=§",
        "t|--api-token|§|x",
        "t|-Ddb.password=§",
        "env|PGPASSWORD=§|t",
        "sh|-c|PGPASSWORD=§ psql; t --token '§'",
        "redis-cli|-a|§|ping",
        "curl|-H|Authorization: Bearer §",
        "t|--url|amqp://me:§@db",
    ]
    .iter()
    .enumerate()
    {
        let secret = format!("arg{number}");
        let argv = Vec::from_iter(line.replace('§', &secret).split('|').map(String::from));
        let shown = hide_arguments(&argv);
        assert_eq!(filled(&shown.join("|"), |_| Some("§".to_owned())), *line);
        assert_eq!(hide_arguments(&shown), shown);
    }
}

#[test]
fn a_password_may_follow_a_user_or_begin_with_a_hyphen() {
    let argv = [
        "t",
        "-u",
        "me:Aft3rTheUser",
        "--password",
        "-Hyph3nFirst",
        "-u",
        "10:10",
    ];
    let shown = hide_arguments(&argv.map(String::from)).join(" ");
    assert_eq!(
        filled(&shown, |_| Some("§".to_owned())),
        "t -u me:§ --password § -u 10:10"
    );
}

#[test]
fn an_echo_is_masked_wherever_the_text_is_cut() {
    let shown = hide_option("echo-password", "Ech0\"ed&Value");
    let text = "a Ech0\"ed&Value Ech0\\\"ed&Value Ech0%22ed%26Value E";
    for at in 0..text.len() {
        let mut out = Vec::new();
        let mut masking = echoes::Masking::new(&mut out);
        write!(masking, "{}{}", &text[..at], &text[at..]).unwrap();
        drop(masking);
        assert_eq!(
            String::from_utf8(out).unwrap(),
            format!("a {shown} {shown} {shown} E")
        );
        assert!(!crate::text::clip::clipped(&text, at).contains("Ech"));
    }
}

#[test]
fn a_run_gets_its_own_secret_back_and_a_copy_gets_none() {
    let store = tempfile::tempdir().unwrap();
    let [run, copy] = ["run", "copy"].map(|it| store.path().join(it));
    [&run, &copy]
        .iter()
        .for_each(|it| fs::create_dir(it).unwrap());
    let shown = hide_option("kept-password", "first");
    stored::keep(store.path(), &run, &shown).unwrap();
    GIVEN.lock().remove("kept-password");
    assert_eq!(exposed(&stored::recalled(&copy, &shown)), shown);
    assert_eq!(hide_option("kept-password", "second"), shown);
    assert_eq!(exposed(&stored::recalled(&run, &shown)), "first");
    stored::forget(store.path(), &run);
    assert_eq!(stored::recalled(&run, &shown), shown);
}

proptest! {
    #[test]
    fn the_parts_of_any_value_are_in_order(value in "(token|--secret|a://|[=:,'\"@&?/ \néx])*") {
        let parts = parts_of_value("any", &value);
        prop_assert!(parts.is_sorted_by(|a, b| a.end <= b.start));
        prop_assert!(parts.into_iter().all(|it| !value[it].is_empty()));
    }
}
