//! A compose file, without a target file.

use std::fs;

use serde_json::json;

use super::{image, log, new_lab};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_compose_file_runs_unchanged,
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
    assert_eq!(ended.stderr.matches("here: ports").count(), 1, "{ended}");
    let order = "after Web_Server-1, Web_Server-2 ready";
    assert!(ended.stdout.contains(order), "{ended}");
    assert_eq!(log(&lab, "check"), "hello {ip}\nWORD=hello\n");
    Ok(())
}
