//! The words by which stores mark a success, an error, a missing key and a follower.

use std::sync::LazyLock;

use regex_lite::Regex;

pub(super) struct Words(LazyLock<Regex>);

macro_rules! words {
    ($pattern:literal) => {
        Words(LazyLock::new(|| {
            Regex::new(concat!("(?i)", $pattern)).expect("the pattern is valid")
        }))
    };
}

/// A phrase that sends a client away. It includes the rest of its first and last words.
pub(super) static REFUSAL: Words = words!(
    r"[a-z_]*((not|no|non|wrong)[ _-]?((the|a|an|raft|current)[ _-]?)*(leader|primary|master|leading)|redirect|moved\b|read[ _-]?only|follower|forward[ _-]?to|wrong[ _-]?(node|server))[a-z_]*"
);
/// The first word of a text that sends a client away.
pub(super) static POINTING: Words = words!(r"^-?(leader|try|goto|use)$");
/// Less certain, because a success may name the leader too.
pub(super) static LEADER: Words = words!(r"[a-z_]*(leader|primary|master)[a-z_]*");
pub(super) static ERROR: Words = words!(
    r"err|fail|timeout|timed out|exception|refus|reject|denied|unavailable|retry|try[ _-]?again|^(no|false|nack|0|-1)$"
);
pub(super) static PASSED_ON: Words = words!(r"forwarded|proxied|relayed|queued|accepted|submitted");
/// The reason for declining an operation. It includes the names of statuses.
pub(super) static CONFLICT: Words = words!(
    r"mismatch|match|conflict|precondition|compare|expect|differ|version|exist|not[ _-]?found|no[ _-]?(such|key)|changed|stale|condition|cas[ _-]?fail"
);
/// As the name of a field or as its value.
pub(super) static SUCCESS: Words =
    words!(r"(^\+?|_)(ok|success|successful|succeeded|committed|applied|stored|done)$");
/// The name of a field whose number or flag says how the call went.
pub(super) static CODE: Words = words!(r"(^|_)(code|status|result|ret|rc|err|errno)$|code$");
pub(super) static ABSENCE: Words =
    words!(r"not[ _-]?(found|exist|set|present)|no[ _-]?(such|key|value)|missing|absent|\bnil\b");
/// The name of a field that depends on the node or the time, even if one cluster shows one value.
pub(super) static VARYING: Words = words!(
    r"leader(_?(id|hint|addr|address|name))?$|primary$|node|(^|_)id$|addr|host|server|role|source|served|time|term|index|version|revision|trace"
);

impl Words {
    pub fn are_in(&self, text: &str) -> bool {
        self.0.is_match(text)
    }

    pub fn found_in<'a>(&self, text: &'a str) -> Option<&'a str> {
        self.0.find(text).map(|found| found.as_str())
    }
}
