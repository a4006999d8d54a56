//! Where images come from, and what is refused. A script plays the engine.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;

use super::{expect_safe, image, log, new_lab, run};
use crate::lab::{Ended, Lab};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_run_takes_the_newest_image_and_a_replay_the_recorded_one,
    impossible_containers_are_refused,
];

/// Has one image, `box.tar`, if that file exists.
const ENGINE: &str = r#"#!/bin/sh
[ -f box.tar ] && [ "${6#sha256:}" = "$6" ] || { echo "no such image" >&2; exit 1; }
if [ "$1" = save ]; then echo >>saves; cat box.tar; else cksum <box.tar; fi
"#;

fn with_engine(lab: Lab) -> Lab {
    for (name, script) in [
        ("docker", "#!/bin/sh\nexit 1"),
        ("podman", ENGINE),
        ("skopeo", "#!/bin/sh\nexit 1"),
    ] {
        fs::write(lab.path(name), script).unwrap();
        fs::set_permissions(lab.path(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    lab
}

#[track_caller]
fn expect_refusal(ended: &Ended, text: &str) {
    let is_refused = ended.code == Some(254) && ended.stderr.contains(text);
    assert!(is_refused, "expected {text}: {ended}");
}

fn a_run_takes_the_newest_image_and_a_replay_the_recorded_one() -> Outcome {
    let lab = with_engine(new_lab()?);
    fs::write(
        lab.path("t.toml"),
        "[role.db]\nimage = 'box'\nready.log = 'version'",
    )
    .unwrap();
    let build = |version| {
        let command = format!("echo version {version}; sleep 1d");
        image::save(&lab, "box", &json!({ "Cmd": ["sh", "-c", command] }), &[])
    };
    let expect = |ended: Ended, version, source| {
        expect_safe(&ended);
        assert!(ended.stderr.contains(source), "{ended}");
        assert_eq!(log(&lab, "db"), format!("version {version}\n"));
    };
    let run = || lab.run(&["--target=./t.toml", "--time-limit=200ms"]);
    expect_refusal(&run(), "podman: no such image");
    build(1)?;
    expect(run(), 1, "(from podman)");
    fs::copy(lab.latest().join("plan.json"), lab.path("first.json")).unwrap();
    build(2)?;
    expect(run(), 2, "(from podman)");
    expect(run(), 2, "(from podman)");
    assert_eq!(fs::read_to_string(lab.path("saves")).unwrap(), "\n\n");
    let replay = || lab.faultbench(&["replay", "first.json"]);
    expect(replay(), 1, "as the plan records");
    fs::remove_file(lab.path("box.tar")).unwrap();
    expect(run(), 2, "cached by an earlier run");
    build(2)?;
    fs::remove_dir_all(lab.path("cache/faultbench/images")).unwrap();
    expect_refusal(&replay(), "the plan was run with sha256:");
    Ok(())
}

fn impossible_containers_are_refused() -> Outcome {
    let lab = with_engine(new_lab()?);
    image::save(&lab, "box", &json!({ "Cmd": ["sleep", "1d"] }), &[])?;
    let with = |keys: &str, args: &[&str]| {
        fs::write(
            lab.path("t.toml"),
            format!("[role.db]\nimage = 'box'\n{keys}"),
        )
        .unwrap();
        run(&lab, args)
    };
    for (keys, text) in [
        ("user = 'nobody'", "db: the image has no user \"nobody\""),
        ("volumes = ['data']", "expected an absolute path"),
        ("volumes = ['/dev/null:/x']", "not sockets or devices"),
        ("volumes = ['a:/x']\ntmpfs = ['/x/']", "two mounts at /x"),
        ("stop-signal = 'STOPP'", "is not a signal"),
        ("ulimits.files = [1, 2]", "nofile"),
        ("hosts.a = 'b'", "not an IP address"),
        ("entrypoint = []", "no command"),
        ("nodes = 2\naddress = '172.16.0.2'", "172.16.0.2"),
    ] {
        expect_refusal(&with(keys, &[]), text);
    }
    expect_refusal(&with("", &["--image=other=box.tar"]), "--image");
    expect_refusal(
        &with("", &["--fabric=loopback"]),
        "containers need namespaces",
    );
    let missing = with("command = ['no-such-program']", &[]);
    assert!(
        missing
            .to_string()
            .contains("the container has no such program"),
        "{missing}"
    );
    Ok(())
}
