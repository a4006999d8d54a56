//! The little that a draft takes from the names of methods and fields. The server decides the rest.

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
    /// It is a point in the history of the whole store, which all groups share.
    Revision,
    Value,
    Other,
}

const CONTAINERS: &str =
    "bucket table collection namespace keyspace database db topic queue stream";
/// What such a call does cannot be tried out.
const DANGEROUS: &str = "shutdown stop kill quit exit halt crash restart reboot \
    appendentries vote heartbeat replicate gossip installsnapshot";
const READING: &str = "get read scan list fetch lookup find exist has contain describe count";
const STORING: &str = "put set write add create insert upsert update append push";
const REMOVING: &str = "delete remove del drop pop clear";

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
    let purposes = [
        (
            Purpose::Address,
            "host hostname url uri address addr endpoint file filename dir",
        ),
        (Purpose::Lifetime, "ttl expire expiry expiration lifetime"),
        (Purpose::Revision, "revision rev timestamp ts"),
        (Purpose::Limit, "limit"),
        (Purpose::Prefix, "prefix"),
        (Purpose::RangeEnd, "end until upper"),
        (Purpose::RangeStart, "start begin lower"),
        (Purpose::Container, CONTAINERS),
        (Purpose::Key, "key id uid name path account"),
        (Purpose::Value, "value val data amount delta"),
    ];
    let found = purposes.into_iter().find(|(_, list)| has(field, list));
    found.map_or(Purpose::Other, |it| it.0)
}

/// What a field names, so that `table_name` equals `tables`, and `source_key` equals `key`.
pub fn noun(field: &str) -> String {
    let mut words = words(field);
    if words.len() > 1 {
        words.pop_if(|last| is_among(last, "name id"));
    }
    let last = words.pop().unwrap_or_default();
    last.strip_suffix('s').unwrap_or(&last).to_owned()
}

pub const IS_DANGEROUS: &str = "these may stop the server, or change more than their keys";
pub const MAY_WAIT: &str = "these may wait for another client";
pub const HAS_NO_KEY: &str = "these name no key that could hold {group}, or none that a read \
    takes. Move a compaction or the like to a list `admin`";

/// `name` is one word of a method's name, or a whole segment of a path.
pub fn is_dangerous(name: &str) -> bool {
    is_among(&words(name).concat(), DANGEROUS)
}

pub fn is_read(operation: &str) -> bool {
    let is_range = words(operation) == ["range"];
    is_range || has(operation, READING) && !stores(operation) && !removes(operation)
}

pub fn stores(operation: &str) -> bool {
    has(operation, STORING)
}

pub fn removes(operation: &str) -> bool {
    has(operation, REMOVING)
}

/// Whether a field of a response describes the server or the request, and not the data. It may
/// change in a fault, which no reference instance shows.
pub fn describes_server(field: &str) -> bool {
    has(field, "header leader term")
}
