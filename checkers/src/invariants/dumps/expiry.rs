//! Recognizes the groups whose data may rightly have expired, because the clocks were not held.

use super::difference::Difference;
use super::ignored::Kind;
use super::learned::Ignored;
use super::lifetimes::{ROUNDING_SECONDS, seconds_between};
use super::mismatch::Mismatch;
use super::names::NO_RESPONSE;
use super::recorded::{Group, Recorded};
use super::texts;

/// A reference instance may pause so long between a group's operations and its dumps.
const INSTANCE_SECONDS: f64 = 5.0;
/// A clock fault moves a clock by up to a day.
const JUMP_SECONDS_MAX: f64 = 86_400.0;

/// The shortest lifetime that a request gives after a word such as `ttl`, in seconds.
fn given_seconds(request: &str) -> Option<f64> {
    let text = request.to_lowercase();
    let tokens = Vec::from_iter(texts::tokens(&text));
    let is_name = |token: &str| {
        token.starts_with("ttl") || token.contains("expir") || ["ex", "px"].contains(&token)
    };
    let given = |at: usize| {
        let mut rest = tokens[at..].iter();
        let mut units = rest.clone().take(2);
        let is_ms = units.any(|token| token.ends_with("ms") || ["px", "pexpire"].contains(token));
        let count: f64 = rest.find_map(|token| token.trim_end_matches(['m', 's']).parse().ok())?;
        (count > 0.0).then_some(if is_ms { count / 1000.0 } else { count })
    };
    let names = (0..tokens.len()).filter(|at| is_name(tokens[*at]));
    names.filter_map(given).min_by(f64::total_cmp)
}

/// A request of the group whose lifetime may have run out, in the run or on a reference instance.
fn run_out<'a>(group: &'a Group, recorded: &Recorded) -> Option<&'a str> {
    let age = seconds_between(group.begin_ns, group.dumps.last()?.end.time)?;
    let jump = if recorded.has_clock_faults { JUMP_SECONDS_MAX } else { 0.0 };
    let is_short = |seconds: f64| seconds <= age.max(INSTANCE_SECONDS) + jump + ROUNDING_SECONDS;
    let mut requests = group.operations.iter().map(|operation| &*operation.text);
    requests.find(|text| recorded.has_running_clocks && given_seconds(text).is_some_and(is_short))
}

/// Takes out the mismatches that expiry may explain, and returns the request behind one of them.
pub(super) fn extract_expired<'a>(
    found: &mut Vec<Mismatch<'a>>,
    recorded: &Recorded,
    ignored: &Ignored<'_>,
) -> Option<&'a str> {
    let may_have_expired = |mismatch: &mut Mismatch<'a>| {
        let Difference { kind, path, .. } = &mismatch.difference;
        let is_in_lifetime = *kind == Kind::Value && ignored.has_lifetime(path);
        !is_in_lifetime
            && mismatch.anomaly != NO_RESPONSE
            && run_out(mismatch.group, recorded).is_some()
    };
    let expired = Vec::from_iter(found.extract_if(.., may_have_expired));
    run_out(expired.first()?.group, recorded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lifetime_is_the_first_number_after_its_name() {
        for (request, seconds) in [
            ("PUT /kv/g000001?ttl=10 7", Some(10.0)),
            ("PUT /kv/g000001?ttl=0 7", None),
            (r#"PUT /a {"n": 7, "ttl_ms": 500}"#, Some(0.5)),
            ("EXPIRE g000001:a 3", Some(3.0)),
            ("SET g000001 7 PX 2000", Some(2.0)),
            ("PUT /kv/g000001 7", None),
        ] {
            assert_eq!(given_seconds(request), seconds, "{request}");
        }
    }
}
