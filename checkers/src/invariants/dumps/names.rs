//! The words that such a history uses, and the names of requests.

pub const NAME: &str = "dumps";

pub const DUMP: &str = "read";
pub const LOCAL: &str = "local";
pub const RETRY: &str = "retry";
/// The error of a follower that was asked for its own copy.
pub const LEFT_TO_LEADER: &str = "this node leaves reads to the leader";
/// The fields in the invocation of a dump that has reads with remembered values.
pub const COPY: &str = "copy";
pub const SENT: &str = "sent";
pub const ADMIN: &str = "admin";
pub const GRAMMAR: &str = "grammar";
/// The field of that event which is true if the reference instances are of another build.
pub const OTHER_BUILD: &str = "other-build";
/// The field of that event which is true if the wall clocks are not held.
pub const RUNNING_CLOCKS: &str = "running-clocks";
pub const CLOCK_STEP: &str = "clock-step";
pub const REFERENCE: &str = "reference";
/// The field of that event which only a group has that the run lacks.
pub const OPERATIONS: &str = "operations";
/// The only field of the response to a refused request.
pub const ERROR: &str = "error";
/// Stands for the group's name in the reads of a dump.
pub const GROUP: &str = "{group}";

/// The figure with the names of the operations and reads that work without faults.
pub const SERVED_BY_REFERENCE: &str = "served_by_reference";
/// The figure with the names of the admin actions that have succeeded in the run.
pub const SERVED_ADMIN: &str = "served_admin";

pub const CHANGED: &str = "changed-dump";
pub const REPLICAS_DIFFER: &str = "replicas-differ";
pub const DIFFERS: &str = "differs-from-reference";
pub const PARTIAL: &str = "partial-operation";
pub const NO_RESPONSE: &str = "no-response";

/// In the subject of a finding, this stands between the request and the field that differs.
pub const BEFORE_FIELD: &str = " @ ";

const WORDS_MAX: usize = 4;

/// Whether a path leads into a response, and not only to all of it or of its body.
pub(super) fn names_field(path: &str) -> bool {
    !["", "/body"].contains(&path)
}

pub(super) fn last_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// A short name for requests like this one.
pub fn first_words(request: &str) -> String {
    let request = request.replace(GROUP, " ");
    let words = request.split(|c: char| !c.is_alphanumeric() && !"_-./$".contains(c));
    let words = words.map(|it| {
        it.trim_end_matches(['.', '/'])
            .trim_matches(['_', '-', '.'])
    });
    let words = words.filter(|it| it.chars().filter(|c| c.is_alphabetic()).count() > 1);
    Vec::from_iter(words.take(WORDS_MAX)).join(" ")
}
