//! A compose file, without a target file.

use std::fs;

use serde_json::json;

use super::{image, log, new_lab};
use crate::blame::expect;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_compose_file_runs_unchanged,
    keys_do_what_they_do_in_docker,
    a_service_that_is_not_up_does_not_pass,
    faults_wait_for_the_port_of_the_image,
];

/// `check` prints its secret, and the page that `seed` has written for the replicas.
const FILE: &str = r#"name: shop
services:
  seed:
    image: box
    command: sh -c 'echo "$$WORD {ip}" >/pages/index.html'
    environment: [WORD]
    volumes: [pages:/pages]
  Web_Server:
    image: box
    command: httpd -f -h /pages
    scale: 2
    ports: ["80"]
    logging: { driver: none }
    volumes: [pages:/pages:ro]
    stop_signal: SIGKILL
    healthcheck: { test: wget -qO- http://127.0.0.1/ }
    depends_on: { seed: { condition: service_completed_successfully } }
  check:
    build: .
    command: [sh, -c, "wget -qO- http://web/ && cat /run/secrets/key && exec sleep 1d"]
    links: [Web_Server:web]
    secrets: [key]
    stop_signal: SIGKILL
    healthcheck: { test: [CMD, pidof, sleep] }
    depends_on: { Web_Server: { condition: service_healthy } }
volumes: { pages: }
secrets: { key: { file: .env } }
"#;

fn a_compose_file_runs_unchanged() -> Outcome {
    let lab = new_lab()?;
    fs::write(lab.path("compose.yaml"), FILE).unwrap();
    fs::write(lab.path(".env"), "WORD=hello\n").unwrap();
    image::save(&lab, "box", &json!({}), &[])?;
    let args = ["probe", "--compose=compose.yaml", "--image=box=box.tar"];
    let unbuilt = lab.with_path("/nowhere", &args);
    assert_eq!(unbuilt.code, Some(254), "{unbuilt}");
    assert!(unbuilt.stderr.contains("yaml build check"), "{unbuilt}");

    let ended = lab.faultbench(&[&args[..], &["--image=shop-check=box.tar"]].concat());
    assert_eq!(ended.code, Some(0), "{ended}");
    assert_eq!(ended.stderr.matches("here: logging").count(), 1, "{ended}");
    let order = "after Web_Server-1, Web_Server-2 ready";
    assert!(ended.stdout.contains(order), "{ended}");
    assert_eq!(log(&lab, "check"), "hello {ip}\nWORD=hello\n");
    Ok(())
}

const RUN: [&str; 2] = ["--compose=compose.yaml", "--image=box=box.tar"];

fn keys_do_what_they_do_in_docker() -> Outcome {
    let lab = new_lab()?;
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/compose/like-docker");
    fs::copy(format!("{dir}/compose.yaml"), lab.path("compose.yaml")).unwrap();
    image::save(&lab, "box", &json!({}), &[])?;
    let ended = lab.run(&[&RUN[..], &["--time-limit=500ms"]].concat());
    super::expect_safe(&ended);
    let expected = fs::read_to_string(format!("{dir}/expected.txt")).unwrap();
    let mut services = Vec::from_iter(expected.lines().filter_map(|it| it.split(':').next()));
    services.dedup();
    let mut printed = String::new();
    for service in services {
        printed.extend(
            log(&lab, service)
                .lines()
                .map(|line| format!("{service}: {line}\n")),
        );
    }
    assert_eq!(printed, expected, "{ended}");
    Ok(())
}

fn a_service_that_is_not_up_does_not_pass() -> Outcome {
    let lab = new_lab()?;
    image::save(&lab, "box", &json!({}), &[])?;
    for (keys, option, text) in [
        (
            "init: true, command: [sh, -c, 'kill -ABRT $$$$; sleep 1d']",
            "--rate=1",
            "SIGABRT",
        ),
        (
            "restart: 'on-failure:2', command: 'false'",
            "--rate=1",
            "exit status: 1",
        ),
        (
            "user: root, command: /entrypoint sleep 1d",
            "--ids=single",
            "or pass --ids range",
        ),
        (
            "command: httpd -f -p 127.0.0.1:80",
            "--recovery-deadline=500ms",
            "accepts no connections",
        ),
        (
            "command: httpd -f, healthcheck: { test: sleep 0.5, timeout: 1ms }",
            "--recovery-deadline=1s",
            "no answer within 1.0ms",
        ),
    ] {
        let file = format!("services: {{ db: {{ image: box, expose: [80], {keys} }} }}");
        fs::write(lab.path("compose.yaml"), file).unwrap();
        let ended = lab.run(&[&RUN[..], &["--time-limit=500ms", option]].concat());
        // A busy machine may get the blame for a missed deadline.
        expect(&ended, if ended.code == Some(2) { 2 } else { 3 }, text);
    }
    Ok(())
}

/// The server cannot resume its first set-up. `tool` runs another program of the same image.
fn faults_wait_for_the_port_of_the_image() -> Outcome {
    let lab = new_lab()?;
    let script =
        "mkdir /tmp/db && sleep 1 && touch /tmp/db/done; cat /tmp/db/done && exec httpd -f";
    let config = json!({ "Cmd": ["sh", "-c", script], "ExposedPorts": { "80/tcp": {} } });
    image::save(&lab, "box", &config, &[])?;
    let file = "services: { db: { image: box }, tool: { image: box, command: sleep 1d } }";
    fs::write(lab.path("compose.yaml"), file).unwrap();
    let faults = ["--time-limit=1s", "--schedule=kill:db at 200ms for 100ms"];
    super::expect_safe(&lab.run(&[RUN, faults].concat()));
    Ok(())
}
