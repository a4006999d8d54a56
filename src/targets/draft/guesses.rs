//! Guesses from their names what methods and fields are for.

/// What a field of a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Key,
    /// It names a table or the like, which may have to be created first.
    Container,
    Prefix,
    RangeStart,
    RangeEnd,
    Limit,
    Lifetime,
    /// It names a host or a file.
    Address,
    /// Its meaning depends on time or on other groups, or it asks for a stale read.
    Unrepeatable,
    /// It asks the store to finish a write before it responds.
    Wait,
    Value,
    Other,
}

const CONTAINERS: &str =
    "bucket table collection namespace keyspace database db topic queue stream";
const DANGEROUS: &str = "shutdown shut stop kill quit exit halt crash restart reboot reset wipe \
    flushall admin debug config auth authenticate login password permission role member cluster \
    peer join leave leader election vote heartbeat replicate replica shard gossip snapshot \
    restore recover backup import export upgrade downgrade alarm maintenance";
const WAITING: &str = "watch subscribe observe listen lock unlock wait";
const READING: &str = "get read range scan list fetch lookup find exist has contain describe count";
const WRITING: &str =
    "put set write add create insert update delete remove del append push pop clear";

/// The lowercase words of a name in any style, such as `rangeEnd`, `range_end` or `KVRangeEnd`.
pub fn words(name: &str) -> Vec<String> {
    let (letters, mut spaced) = (Vec::from_iter(name.chars()), String::new());
    for (at, letter) in letters.iter().enumerate() {
        let is_lower = |at: usize| letters.get(at).is_some_and(char::is_ascii_lowercase);
        if letter.is_ascii_uppercase() && (is_lower(at.wrapping_sub(1)) || is_lower(at + 1)) {
            spaced.push(' ');
        }
        spaced.push(if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

fn is_among(word: &str, list: &str) -> bool {
    list.split(' ')
        .any(|it| it == word || Some(it) == word.strip_suffix('s'))
}

/// Whether the name has one of the words in the list, or its plural.
pub fn has(name: &str, list: &str) -> bool {
    words(name).iter().any(|it| is_among(it, list))
}

pub fn purpose(field: &str) -> Purpose {
    let unrepeatable = "revision rev lease token cursor timestamp ts time at deadline timeout session \
        txn tx transaction request idempotency client term stale serializable consistency local async";
    let purposes = [
        (
            Purpose::Address,
            "host hostname url uri address addr endpoint location file filename dir",
        ),
        (Purpose::Lifetime, "ttl expire expiry expiration lifetime"),
        (Purpose::Unrepeatable, unrepeatable),
        (Purpose::Wait, "wait sync durable"),
        (Purpose::Limit, "limit"),
        (Purpose::Prefix, "prefix"),
        (Purpose::RangeEnd, "end until upper"),
        (Purpose::RangeStart, "start begin lower"),
        (Purpose::Container, CONTAINERS),
        (
            Purpose::Key,
            "key id uid name path from to source src destination dst account",
        ),
        (
            Purpose::Value,
            "value val data amount delta by expected old new",
        ),
    ];
    let found = purposes.into_iter().find(|(_, list)| has(field, list));
    found.map_or(Purpose::Other, |it| it.0)
}

pub const IS_DANGEROUS: &str = "these may stop the server, or change more than their keys";
pub const MAY_WAIT: &str = "these may wait for another client";
pub const HAS_NO_KEY: &str = "these name no key that could hold {group}. Move a compaction or the \
    like to a list `admin`";

/// Why an operation of this name starts commented out.
pub fn danger(operation: &str) -> Option<&'static str> {
    if has(operation, DANGEROUS) || has(operation, "append") && has(operation, "entries") {
        Some(IS_DANGEROUS)
    } else {
        has(operation, WAITING).then_some(MAY_WAIT)
    }
}

pub fn is_read(operation: &str) -> bool {
    has(operation, READING) && !has(operation, WRITING)
}

pub fn creates_container(operation: &str) -> bool {
    has(operation, "create") && has(operation, CONTAINERS)
}

/// Whether a field of a response describes the server or the request, and not the data.
pub fn describes_server(field: &str) -> bool {
    has(field, "header leader term node server took elapsed")
}
