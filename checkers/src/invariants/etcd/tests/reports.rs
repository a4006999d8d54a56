//! Reports with versions, compactions and leases, read from their text.

use crate::check::report::{Report, Validity};
use crate::testing::recording::{Recording, anomalies};

const COMPACTED: &str = r#""Error":"etcdserver: mvcc: required revision has been compacted""#;
const TIMEOUT: &str = r#""Error":"context deadline exceeded""#;

/// The members of a request's `Input` and `Output`, without any null field.
#[derive(Clone)]
struct Request {
    input: String,
    output: String,
}

impl Request {
    fn new(kind: &str, arguments: &str, revision: i64) -> Request {
        let field = kind[..1].to_uppercase() + &kind[1..];
        Request {
            input: format!(r#""Type":"{kind}","{field}":{{{arguments}}}"#),
            output: format!(r#""Revision":{revision}"#),
        }
    }

    fn answered(self, output: &str) -> Request {
        let output = output.to_owned();
        Request { output, ..self }
    }
}

/// A put of `vN` to the key `k`, which makes revision N.
fn put(revision: i64, lease: i64) -> Request {
    let put = format!(r#""Put":{{"Key":"k","Value":"v{revision}","LeaseID":{lease}}}"#);
    let actions = format!(r#""OperationsOnSuccess":[{{"Type":"put-operation",{put}}}]"#);
    Request::new("txn", &actions, 0).answered(&format!(
        r#""Txn":{{"Results":[{{}}]}},"Revision":{revision}"#
    ))
}

/// `row` is the value, its revision and its version, as in `v3 3 2`.
fn range(asked: i64, row: &str, revision: i64) -> Request {
    let parts = Vec::from_iter(row.split(' '));
    let row = format!(
        r#"{{"Key":"k","Value":"{}","ModRevision":{},"Version":{}}}"#,
        parts[0], parts[1], parts[2]
    );
    Request::new("range", &format!(r#""Start":"k","Revision":{asked}"#), 0).answered(&format!(
        r#""Range":{{"KVs":[{row}],"Count":1}},"Revision":{revision}"#
    ))
}

fn compact(revision: i64) -> Request {
    Request::new("compact", &format!(r#""Revision":{revision}"#), -1)
}

fn lease(kind: &str) -> Request {
    Request::new(kind, r#""LeaseID":7"#, 3)
}

/// Puts make revisions 2 and 3, and `requests` follow. Request N begins at time 100 N. A watch of
/// the previous values from revision 3 gets `response` at the end.
fn text(requests: &[Request], response: &str) -> String {
    let requests = [&[put(2, 0), put(3, 0)], requests].concat();
    let line = |(at, Request { input, output })| {
        format!(
            r#"{{"ClientId":{at},"Input":{{{input}}},"Call":{at}00,"Output":{{{output}}},"Return":{at}50}}"#
        )
    };
    let asked = r#""Request":{"Key":"k","Revision":3,"WithPrevKV":true}"#;
    let watch = format!(r#"{{{asked},"Responses":[{{"Time":9000,{response}}}]}}"#);
    Vec::from_iter((1..).zip(requests).map(line).chain([watch])).join("\n")
}

const SILENT: &str = r#""Events":null"#;

fn check(text: &str) -> Report {
    Recording::parse(text).check("etcd")
}

#[track_caller]
fn expect(text: &str, expected: &[&str]) {
    let report = check(text);
    assert_eq!(anomalies(&report), expected, "{report:?}");
    assert_ne!(report.validity, Validity::Unknown, "{report:?}");
}

fn event(previous: &str, revision: i64) -> String {
    let event = r#""Type":"put-operation","Key":"k","Value":"v3","Revision":3"#;
    format!(r#""Revision":{revision},"Events":[{{{event},"PrevValue":{previous}}}]"#)
}

fn progress(revision: i64) -> String {
    format!(r#""IsProgressNotify":true,"Revision":{revision}"#)
}

#[test]
fn a_version_counts_the_puts_unless_the_report_lacks_it() {
    for right in ["v3 3 2", "v3 3 0", "v3 3 null"] {
        expect(&text(&[range(0, right, 3)], SILENT), &[]);
    }
    let report = check(&text(&[range(0, "v3 3 1", 3)], SILENT));
    let summary = &report.findings[0].summary;
    assert!(
        summary.contains("(version 1, ") && summary.contains("(version 2, "),
        "{summary}"
    );
}

#[test]
fn an_acknowledged_compaction_forgets_the_revisions_below_it() {
    let old = || range(2, "v2 2 1", 3);
    for (requests, expected) in [
        ([compact(3), old()], &["compacted-read"][..]),
        ([compact(3), compact(3)], &["compacted-read"]),
        ([compact(2), compact(3)], &[]),
        ([compact(2), old()], &[]),
        ([old(), compact(3)], &[]),
        ([compact(3).answered(TIMEOUT), old()], &[]),
        (
            [compact(3).answered(TIMEOUT), old().answered(COMPACTED)],
            &[],
        ),
        ([compact(3), compact(3).answered(COMPACTED)], &[]),
        (
            [compact(2), compact(3).answered(COMPACTED)],
            &["unasked-compaction"],
        ),
        (
            [compact(2), old().answered(COMPACTED)],
            &["unasked-compaction"],
        ),
        (
            [old().answered(COMPACTED), compact(3)],
            &["unasked-compaction"],
        ),
    ] {
        expect(&text(&requests, SILENT), expected);
    }
}

#[test]
fn only_a_compaction_explains_what_a_watch_lacks() {
    for (response, enough) in [(event("null", 3), 3), (COMPACTED.to_owned(), 4)] {
        expect(&text(&[put(4, 0), compact(enough)], &response), &[]);
        let too_low = text(&[put(4, 0), compact(enough - 1)], &response);
        expect(&too_low, &["unasked-compaction"]);
        let older = text(&[], &response);
        expect(&older, &[]);
        assert!(check(&older).warnings[0].contains("may not record compactions"));
        let newer = older.replace(r#""txn","#, r#""txn","LeaseGrant":null,"Compact":null,"#);
        expect(&newer, &["unasked-compaction"]);
    }
}

#[test]
fn a_response_of_a_watch_names_a_revision_that_the_store_has_reached() {
    let previous = r#"{"Value":"v2","ModRevision":2}"#;
    expect(&text(&[], &event(previous, 3)), &[]);
    expect(&text(&[], &event(previous, 2)), &["old-revision"]);
    expect(&text(&[], &event(previous, 4)), &["future-read"]);
    let later = |text: String| text.replace(r#""Revision":3,"WithPrevKV""#, r#""WithPrevKV""#);
    let lost = [put(4, 0).answered(TIMEOUT)];
    expect(&later(text(&[], &progress(3))), &[]);
    expect(&later(text(&[], &progress(4))), &["future-read"]);
    expect(&later(text(&lost, &progress(4))), &[]);
    expect(&later(text(&lost, &progress(5))), &["future-read"]);
    expect(
        &later(text(&[lease("leaseGrant"), put(4, 7)], &progress(5))),
        &[],
    );
    let early = later(text(&[], &progress(3))).replace("9000", "170");
    expect(&early, &["future-read"]);
}

#[test]
fn a_put_needs_a_lease_that_exists() {
    let grant = || lease("leaseGrant");
    let revoke = || lease("leaseRevoke");
    for (before, expected) in [
        (vec![], &["missing-lease"][..]),
        (vec![grant()], &[]),
        (vec![grant(), revoke()], &["missing-lease"]),
        (vec![grant(), revoke().answered(TIMEOUT)], &[]),
        (vec![grant(), revoke(), grant()], &[]),
    ] {
        expect(&text(&[before, vec![put(4, 7)]].concat(), SILENT), expected);
    }
    assert!(check(&text(&[grant()], SILENT)).warnings[0].contains("lease grants"));
}

#[test]
fn an_unexplained_revision_hides_no_unwritten_or_replaced_value() {
    let after_gap = |row| text(&[put(4, 0).answered(TIMEOUT), put(5, 0), row], SILENT);
    for right in [range(0, "v5 5 0", 5), range(4, "v4 4 0", 5)] {
        assert_eq!(check(&after_gap(right)).validity, Validity::Unknown);
    }
    for wrong in ["v9 5 0", "v3 5 0", "v3 3 0", "v4 4 0", "v4 6 0"] {
        expect(&after_gap(range(0, wrong, 5)), &["wrong-answer"]);
    }
}

#[test]
fn the_file_of_one_client_is_not_blamed_for_what_others_did() {
    for right in [
        range(0, "v8 8 0", 8),
        range(2, "v2 2 1", 8).answered(COMPACTED),
    ] {
        let report = check(&text(&[compact(1), put(7, 7), right], SILENT));
        assert!(report.unknown.unwrap().contains("all clients"));
    }
    expect(
        &text(&[put(5, 0), range(0, "v9 5 0", 5)], SILENT),
        &["wrong-answer"],
    );
}

#[test]
fn a_revocation_needs_a_lease_that_exists() {
    let grant = || lease("leaseGrant");
    let revoke = || lease("leaseRevoke");
    expect(&text(&[grant(), revoke()], SILENT), &[]);
    expect(&text(&[revoke().answered(TIMEOUT)], SILENT), &[]);
    expect(&text(&[revoke()], SILENT), &["missing-lease"]);
    let twice = [grant(), revoke(), revoke()];
    expect(&text(&twice, SILENT), &["missing-lease"]);
}

/// Lease 7 holds the key from revision 4 on. A watch gets its deletion in revision 5 at `time`.
fn deleted(later: &[Request], time: i64) -> String {
    let requests = [&[lease("leaseGrant"), put(4, 7)], later].concat();
    let event = r#""Events":[{"Type":"delete-operation","Key":"k","Revision":5}]"#;
    text(&requests, event)
        .replace(r#""Revision":3,"WithPrevKV":true"#, r#""Revision":5"#)
        .replace("9000", &time.to_string())
}

#[test]
fn a_lease_that_lives_on_has_not_expired() {
    let revoke = || lease("leaseRevoke").answered(r#""Revision":5"#);
    expect(&deleted(&[revoke()], 470), &["unasked-change"]);
    expect(&deleted(&[put(6, 7)], 9000), &["unasked-change"]);
    let overlapping = check(&deleted(&[revoke()], 520));
    assert_eq!(overlapping.validity, Validity::Valid);
    assert!(!overlapping.warnings.concat().contains("expiry"));
    for later in [
        vec![],
        vec![revoke().answered(TIMEOUT)],
        vec![lease("leaseGrant"), put(6, 7)],
    ] {
        let report = check(&deleted(&later, 470));
        assert_eq!(report.validity, Validity::Valid, "{report:?}");
        assert!(report.warnings.concat().contains("expiry of a lease"));
    }
}

#[test]
fn a_read_at_a_past_revision_names_the_latest_one() {
    let old = |revision| range(2, "v2 2 1", revision);
    expect(&text(&[old(3)], SILENT), &[]);
    expect(&text(&[old(0)], SILENT), &[]);
    expect(&text(&[old(2)], SILENT), &["old-revision"]);
    expect(&text(&[old(99), put(4, 0)], SILENT), &["old-revision"]);
    assert!(check(&text(&[old(99)], SILENT)).warnings[0].contains("cannot have made"));
    expect(&text(&[range(9, "v3 3 2", 3)], SILENT), &["future-read"]);
}

#[test]
fn a_compaction_needs_a_revision_that_the_store_has_reached() {
    expect(&text(&[compact(9), put(4, 0)], SILENT), &["old-revision"]);
    let refused = compact(9).answered(TIMEOUT);
    expect(&text(&[refused, put(4, 0)], SILENT), &[]);
    let early = compact(9).answered(r#""Revision":3"#);
    expect(&text(&[early], SILENT), &["future-read"]);
    assert!(check(&text(&[compact(9)], SILENT)).warnings[0].contains("cannot have made"));
}

#[test]
fn a_read_is_as_new_as_what_a_watch_got_before_it_began() {
    let event = r#""Events":[{"Type":"put-operation","Key":"k","Value":"v4","Revision":4}]"#;
    let requests = [put(4, 0).answered(TIMEOUT), range(0, "v3 3 2", 3)];
    let text = text(&requests, event).replace(r#"3,"WithPrevKV":true"#, "4");
    expect(&text.replace("9000", "420"), &[]);
    expect(&text.replace("9000", "370"), &["old-revision"]);
}

#[test]
fn what_only_a_missing_client_could_explain_is_not_valid() {
    let unreached = || lease("leaseGrant").answered(r#""Revision":9"#);
    let report = check(&text(&[lease("leaseRevoke"), unreached()], SILENT));
    assert_eq!(report.validity, Validity::Unknown);
    let reason = report.unknown.unwrap();
    assert!(reason.contains("revoked lease 7") && reason.contains("all clients"));
    expect(&text(&[unreached(), lease("leaseRevoke")], SILENT), &[]);
}
