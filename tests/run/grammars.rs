//! Workloads with a grammar, on a small store that has a bug for each kind of comparison.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::blame::{expect, with_disks};
use crate::faults::needs;
use crate::lab::{Ended, Lab, until_covered};
use crate::real;
use crate::released::{run_of, version};
use crate::trials::{Outcome, Skipped, Test, tests};

const KILLS: &str = "--schedule=kill for 20ms every 1s";
const CACHED: &str = r#""cached": os.lseek(self.log, 0, os.SEEK_CUR) > 0"#;
const STATES: &str = "--schedule=crash-states=150";

pub const TESTS: &[Test] = tests![
    a_correct_store_passes_with_its_random_ids_and_orders,
    [slow]
    a_probe_names_each_rule_that_never_succeeds,
    a_loss_in_a_restart_shows_again_in_a_check_of_the_history,
    a_rule_that_is_never_sent_is_named,
    a_reference_must_replace_a_program_of_the_target,
    a_crash_needs_no_fault => finds(&["--with=bug=crashes"], 3, "cannot lock a note"),
    a_dump_has_a_limit,
    written_data_that_varies_by_itself_is_a_finding,
    a_lifetime_on_another_clock_gives_no_verdict,
    a_secret_in_a_grammar_reaches_only_the_store,
    bursts_are_compared_across_each_kill_and_sampled_for_the_reference,
    released_plans_show_their_bug_until_it_is_fixed,
    [nightly]
    state_that_no_read_shows => finds(&["--with=bug=forgets-locks", KILLS], 1, "is locked"),
    a_hang_needs_no_fault => finds(&["--with=bug=hangs"], 1, "No response"),
    nodes_that_do_not_replicate,
    a_lifetime_must_survive_a_restart,
    a_lifetime_is_compared_without_held_clocks,
    what_depends_on_the_directory_the_process_or_the_reads_is_noise,
    a_flag_that_a_restart_clears_gives_no_verdict,
    a_run_with_few_groups_is_judged_as_one_with_many,
    data_that_expires_in_the_run_gives_no_verdict,
    a_lifetime_under_any_name_and_unit_gives_no_verdict,
    a_short_lifetime_that_is_lost_does_not_pass,
    a_lifetime_may_be_a_text_and_a_little_random,
    a_case_needs_its_admin_action,
    a_flag_that_reads_sometimes_lose_does_not_pass_a_short_run,
    an_operation_must_work_again_after_a_restart,
    another_build_is_the_reference,
    an_operation_is_atomic_in_each_crash_state,
    a_starved_start_on_a_crash_state_is_no_finding,
];

/// A copy of the store, whose files have been through `edit`.
fn notes(edit: impl Fn(&str) -> String) -> Result<Lab, Skipped> {
    let lab = real::lab(&["python3"])?;
    for (name, text) in [
        ("notes.py", include_str!("../../fixtures/grammar/notes.py")),
        (
            "notes.toml",
            include_str!("../../fixtures/grammar/notes.toml"),
        ),
    ] {
        fs::write(lab.path(name), edit(text)).unwrap();
    }
    Ok(lab)
}

fn run(lab: &Lab, seconds: u32, args: &[&str]) -> Ended {
    lab.run(&[&["notes.toml", &format!("--time-limit={seconds}s")], args].concat())
}

/// On a busy machine, a short run may end before the operations that show the bug.
fn until_failed(lab: &Lab, args: &[&str]) -> Ended {
    let has_failed = |it: &Ended| {
        ![0, 4]
            .map(Into::into)
            .contains(&it.results()["verdict"]["exit_code"])
    };
    let failed = [3, 9]
        .into_iter()
        .map(|it| run(lab, it, args))
        .find(has_failed);
    failed.unwrap_or_else(|| run(lab, 27, args))
}

fn finds(args: &[&str], code: i32, text: &str) -> Outcome {
    let lab = notes(str::to_owned)?;
    expect(&until_failed(&lab, args), code, text);
    Ok(())
}

fn a_correct_store_passes_with_its_random_ids_and_orders() -> Outcome {
    let lab = notes(str::to_owned)?;
    let ended = until_covered(|factor| run(&lab, 2 * factor, &[KILLS]));
    expect(&ended, 0, "id in `PUT` between instances");
    let figures = &ended.results()["report"]["figures"];
    for figure in ["compared_with_earlier", "compared_with_reference"] {
        assert!(figures[figure].as_u64() > Some(0), "{figures}");
    }
    Ok(())
}

fn bursts_are_compared_across_each_kill_and_sampled_for_the_reference() -> Outcome {
    let lab = notes(str::to_owned)?;
    let bursts = [
        "--rate=1",
        "--burst=1500@10ms,1500@50ms,1500@90ms",
        "--schedule=kill at 20ms for 20ms; kill at 60ms for 20ms",
        "--seed=1",
    ];
    let correct = run(&lab, 1, &bursts);
    expect(&correct, 0, "valid");
    let figures = &correct.results()["report"]["figures"];
    let [earlier, reference] =
        ["compared_with_earlier", "compared_with_reference"].map(|name| figures[name].as_u64());
    assert!(
        earlier >= figures["groups"].as_u64() && reference > Some(0),
        "{figures}"
    );
    let history = fs::read_to_string(lab.path("store/latest/history.jsonl")).unwrap();
    assert!(
        !history.contains(r#""indefinite""#),
        "a kill has interrupted a call"
    );
    let replays = history
        .lines()
        .filter(|line| line.contains(r#""f":"reference""#));
    let replayed =
        BTreeSet::from_iter(replays.filter_map(|line| line.split(r#""group":"#).nth(1)?.get(..9)));
    assert!(
        Some(2 * replayed.len() as u64) < figures["groups"].as_u64(),
        "{figures}"
    );
    let losing = run(&lab, 1, &[&bursts[..], &["--with=bug=loses-tags"]].concat());
    expect(&losing, 1, "Changed data");
    Ok(())
}

fn a_loss_in_a_restart_shows_again_in_a_check_of_the_history() -> Outcome {
    let lab = notes(str::to_owned)?;
    expect(
        &until_failed(&lab, &["--with=bug=loses-tags", KILLS]),
        1,
        "`tags` in the response",
    );
    fs::copy(lab.latest().join("history.jsonl"), lab.path("alone.jsonl")).unwrap();
    expect(
        &lab.faultbench(&["check", "alone.jsonl"]),
        1,
        "`tags` in the response",
    );
    Ok(())
}

fn a_rule_that_is_never_sent_is_named() -> Outcome {
    let lab = notes(|it| it.replace("\"/id\"", "\"/wrong\""))?;
    expect(
        &until_covered(|factor| run(&lab, factor, &[])),
        0,
        "never succeeded: `DELETE`",
    );
    Ok(())
}

fn a_probe_names_each_rule_that_never_succeeds() -> Outcome {
    let probe = ["probe", "notes.toml", "--op-timeout=30s"];
    expect(
        &notes(str::to_owned)?.faultbench(&probe),
        0,
        "Each rule of the grammar has succeeded",
    );
    let lab = notes(|it| it.replace("\"/id\"", "\"/wrong\""))?;
    expect(&lab.faultbench(&probe), 0, "check `remember`");
    Ok(())
}

/// The reference instances lose tags too, but other ones.
fn written_data_that_varies_by_itself_is_a_finding() -> Outcome {
    let lab = notes(|text| {
        text.replace(
            r#"[*note["tags"], argument]"#,
            r#"[*note["tags"], argument][:9 * (os.urandom(1)[0] > 60)]"#,
        )
    })?;
    expect(&until_failed(&lab, &[]), 1, "`tags` in the response");
    Ok(())
}

fn a_lifetime_on_another_clock_gives_no_verdict() -> Outcome {
    needs(&Lab::new()?, "clock")?;
    let lab = notes(|text| text.replace("time.time()", "time.monotonic()"))?;
    expect(&until_failed(&lab, &[]), 2, "remove `clock-steps-ms`");
    Ok(())
}

/// A read has these fields too, and lifetimes outlast the run on a clock that is not held.
fn with_fields(fields: &str) -> Result<Lab, Skipped> {
    notes(|text| {
        let shown = r#""text": note["text"],"#;
        text.replace(shown, &format!("{shown} {fields},"))
            .replace(
                "Note = dict",
                "READS = __import__('collections').Counter()\nNote = dict",
            )
            .replace("{1..3}", "3600")
            .replace("clock-steps-ms", "# clock-steps-ms")
            .replace("needs-clock", "# needs-clock")
    })
}

fn a_lifetime_is_compared_without_held_clocks() -> Outcome {
    let lab =
        with_fields(r#""ttl": int(note["expires"] - time.time()) if note["expires"] else -1"#)?;
    expect(
        &until_covered(|factor| run(&lab, 3 * factor, &[KILLS])),
        0,
        "ttl in `GET",
    );
    let losing = until_failed(&lab, &["--with=bug=forgets-lifetimes", KILLS]);
    expect(&losing, 1, "`ttl` in the response");
    Ok(())
}

fn what_depends_on_the_directory_the_process_or_the_reads_is_noise() -> Outcome {
    let lab = with_fields(
        r#""file": os.readlink(f"/proc/self/fd/{self.log}"), "pid": os.getpid(),
                "reads": READS.update([key]) or READS[key]"#,
    )?;
    expect(
        &until_covered(|factor| run(&lab, 3 * factor, &[KILLS])),
        0,
        "reads in `GET",
    );
    Ok(())
}

/// The grammar lists another rule under `needs-clock`, and the request has a secret.
fn data_that_expires_in_the_run_gives_no_verdict() -> Outcome {
    let lab = notes(|text| {
        text.replace("clock-steps-ms", "# clock-steps-ms")
            .replace(r#"["lifetime"]"#, r#"["tag"]"#)
            .replace("{key} {lifetime}", "{key} {lifetime}?token=Dummy4711Word")
            .replace("int(argument)", "int(argument[0])")
    })?;
    let ended = until_failed(&lab, &[KILLS]);
    expect(&ended, 2, "?token={secret:token}` may have run out");
    Ok(())
}

/// The store after one more edit, on a clock that is not held.
fn in_real_time(edit: impl Fn(String) -> String) -> Result<Lab, Skipped> {
    notes(|text| {
        let unheld = text.replace("clock-steps-ms", "# clock-steps-ms");
        edit(unheld.replace("needs-clock", "# needs-clock"))
    })
}

fn a_lifetime_under_any_name_and_unit_gives_no_verdict() -> Outcome {
    let lab = in_real_time(|text| {
        text.replace("{1..3}", "keep={800..900}")
            .replace("EXPIRE", "LEASE")
            .replace("int(argument)", "int(argument[5:]) / 1000")
    })?;
    expect(
        &until_failed(&lab, &[KILLS]),
        2,
        "also changed on a reference instance",
    );
    Ok(())
}

/// A reference instance is too fast to differ from a store whose data never expires.
fn a_short_lifetime_that_is_lost_does_not_pass() -> Outcome {
    let lab = in_real_time(|text| text.replace("int(argument)", "9999"))?;
    expect(&until_failed(&lab, &[KILLS]), 2, "may have run out");
    Ok(())
}

fn a_lifetime_may_be_a_text_and_a_little_random() -> Outcome {
    let shown = r#""ttl": f'{note["expires"] - time.time():.0f}s' if note["expires"] else "never""#;
    let lab = with_fields(shown)?;
    let store = fs::read_to_string(lab.path("notes.py")).unwrap();
    let random = store.replace("int(argument)", "int(argument) + os.urandom(1)[0]");
    fs::write(lab.path("notes.py"), random).unwrap();
    expect(
        &until_covered(|factor| run(&lab, 3 * factor, &[KILLS])),
        0,
        "ttl in `GET",
    );
    let losing = until_failed(&lab, &["--with=bug=forgets-lifetimes", KILLS]);
    expect(&losing, 1, "`ttl` in the response");
    Ok(())
}

fn a_flag_that_reads_sometimes_lose_does_not_pass_a_short_run() -> Outcome {
    let lab =
        with_fields(r#""locked": note["locked"] and (READS.update([key]) or READS[key] < 2)"#)?;
    let ended = until_failed(&lab, &["--rate=40", "--seed=1", KILLS]);
    expect(&ended, 2, r#"{ request = "*", field = "locked" }"#);
    Ok(())
}

fn a_case_needs_its_admin_action() -> Outcome {
    let lab = notes(|text| {
        let compacts = "if command == 'COMPACT':\n            return self.notes.clear() or 'OK'\n        \
                        if command == \"GET\":";
        text.replace(r#"if command == "GET":"#, compacts)
            .replace("dump = ", "admin = ['COMPACT {group}']\ndump = ")
    })?;
    expect(&until_failed(&lab, &[]), 1, "VIOLATION");
    expect(
        &lab.faultbench(&["gate", "add", "--time-limit=60s"]),
        0,
        "gate.toml",
    );
    let store = fs::read_to_string(lab.path("notes.py")).unwrap();
    fs::write(lab.path("notes.py"), store.replace("COMPACT", "VACUUM")).unwrap();
    expect(&lab.faultbench(&["gate", "gate.toml"]), 4, "COMPACT");
    Ok(())
}

fn a_run_with_few_groups_is_judged_as_one_with_many() -> Outcome {
    let few = [
        "--rate=4",
        "--concurrency=1",
        "--schedule=kill at 2s for 20ms",
        "--seed=1",
    ];
    for (field, bug, code, text) in [
        (CACHED, "none", 2, r#"field = "cached""#),
        (r#""pid": os.getpid()"#, "none", 0, "pid in `GET"),
        (
            r#""locked": note["locked"]"#,
            "forgets-locks",
            1,
            "`locked` in the response",
        ),
    ] {
        let (lab, bug) = (with_fields(field)?, format!("--with=bug={bug}"));
        let target = fs::read_to_string(lab.path("notes.toml")).unwrap();
        let locking = target.replace(r#"first = ["{put}"]"#, r#"first = ["{put}", "LOCK {key}"]"#);
        fs::write(lab.path("notes.toml"), locking).unwrap();
        let ended = run(&lab, 3, &[&few[..], &[&bug]].concat());
        expect(&ended, code, text);
        assert!(ended.results()["report"]["figures"]["groups"].as_u64() < Some(8));
    }
    Ok(())
}

fn a_flag_that_a_restart_clears_gives_no_verdict() -> Outcome {
    let lab = with_fields(CACHED)?;
    expect(&until_failed(&lab, &[KILLS]), 2, r#"field = "cached""#);
    Ok(())
}

fn a_secret_in_a_grammar_reaches_only_the_store() -> Outcome {
    let secret = "Dummy4711Word";
    let lab = notes(|text| {
        let checked = "return note and argument.endswith('4711Word') and {";
        text.replace("GET {key}", &format!("GET {{key}} ?token={secret}"))
            .replace("return note and {", checked)
    })?;
    let ended = until_failed(&lab, &["--with=bug=loses-tags", KILLS]);
    expect(&ended, 1, "?token={secret:token}");
    for file in ["plan.json", "results.json", "history.jsonl", "report.html"] {
        assert!(
            !fs::read_to_string(lab.latest().join(file))
                .unwrap()
                .contains(secret),
            "{file}"
        );
    }
    Ok(())
}

fn a_dump_has_a_limit() -> Outcome {
    let lab = notes(|it| it.replace("return note and {", "return 'x' * (9 << 20) or {"))?;
    expect(
        &run(&lab, 1, &["--op-timeout=100s"]),
        255,
        "a dump has more than 16777216 bytes",
    );
    Ok(())
}

fn a_reference_must_replace_a_program_of_the_target() -> Outcome {
    let ended = run(&notes(str::to_owned)?, 1, &["--reference=pyhton3=notes.py"]);
    assert!(
        ended
            .stderr
            .contains("does not run this program, but python3"),
        "{ended}"
    );
    Ok(())
}

fn a_lifetime_must_survive_a_restart() -> Outcome {
    needs(&Lab::new()?, "clock")?;
    finds(
        &["--with=bug=forgets-lifetimes", KILLS],
        1,
        "Different response",
    )
}

fn another_build_is_the_reference() -> Outcome {
    let lab = notes(str::to_owned)?;
    let other = "#!/bin/sh\nexec /usr/bin/python3 -c \"$(sed s/OK/DONE/ \"$1\")\" none";
    fs::write(lab.path("other"), other).unwrap();
    fs::set_permissions(lab.path("other"), fs::Permissions::from_mode(0o755)).unwrap();
    expect(
        &until_failed(&lab, &["--reference=python3=other"]),
        1,
        "\"DONE\"",
    );
    Ok(())
}

fn an_operation_is_atomic_in_each_crash_state() -> Outcome {
    with_disks()?;
    let lab = notes(str::to_owned)?;
    expect(
        &until_covered(|factor| run(&lab, 2 * factor, &[STATES])),
        0,
        "; 0 failed",
    );
    let torn = "Wrong data after an interrupted operation";
    let failed = until_failed(&lab, &[STATES, "--with=bug=renames-in-two-steps"]);
    expect(&failed, 1, torn);
    let (before_kill, _) = failed.stdout.split_once("\n    # kill").unwrap();
    let interrupted = before_kill.lines().last().unwrap();
    assert!(interrupted.starts_with("    RENAME"), "{failed}");
    assert!(!failed.stdout.contains("never succeeded"), "{failed}");
    expect(
        &lab.faultbench(&["replay", &lab.latest().display().to_string()]),
        1,
        torn,
    );
    Ok(())
}

fn nodes_that_do_not_replicate() -> Outcome {
    let lab = notes(|it| it.replace("[[process]]", "[role.store]\nnodes = 2"))?;
    expect(&until_failed(&lab, &[]), 1, "Replicas differ");
    Ok(())
}

fn an_operation_must_work_again_after_a_restart() -> Outcome {
    let fails = "    elif used and request['value'][0].startswith('LOCK') and request['key'] < 'g9':\n        \
             response |= {'type': 'info', 'error': 'broken'}\n    else:";
    let opens = "used = os.path.exists(request['value'] + '/log'); store = ";
    let lab = notes(|it| it.replace("    else:", fails).replace("store = ", opens))?;
    let ended = until_failed(&lab, &[KILLS]);
    expect(&ended, 3, "still gave no response to `LOCK`");
    assert!(ended.stdout.contains("\n    LOCK g0"), "{ended}");
    Ok(())
}

fn released_plans_show_their_bug_until_it_is_fixed() -> Outcome {
    let lab = real::lab(&["python3"])?;
    let run = run_of(&version(&lab, "9164b68c"), "notes-api");
    for file in ["plan.json", "smallest.json"] {
        let plan = run.join(file).display().to_string();
        expect(&lab.faultbench(&["replay", &plan]), 1, "`tags` in");
        let fixed = fs::read_to_string(&plan)
            .unwrap()
            .replace("loses-tags", "none");
        fs::write(lab.path("fixed.json"), fixed).unwrap();
        expect(&lab.faultbench(&["replay", "fixed.json"]), 0, "valid");
    }
    Ok(())
}

/// After a torn write, the store's own threads crowd one CPU.
fn a_starved_start_on_a_crash_state_is_no_finding() -> Outcome {
    with_disks()?;
    let crowd = "import _thread, hashlib; os.sched_setaffinity(0, [min(os.sched_getaffinity(0))]); \
                 work = (hashlib.pbkdf2_hmac, ('sha1', b'', b'', 1 << 30)); \
                 [_thread.start_new_thread(*work) for _ in range(12)]; time.sleep(99)";
    let lab = notes(|it| it.replace("break", crowd))?;
    let ended = run(&lab, 3, &[STATES, "--recovery-deadline=4s"]);
    expect(&ended, 4, "the machine was overloaded");
    Ok(())
}
