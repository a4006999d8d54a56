//! Values that come with their versions.

use crate::Value;
use crate::formats::plain_name;

/// The [normalized](plain_name) names that a map may use for the version.
const VERSION_NAMES: [&str; 5] = ["version", "revision", "rev", "modrevision", "seqno"];

/// Splits `[version value]`, or a map with a version and perhaps a `value`, into its two parts.
pub(crate) fn version_and_value(value: &Value) -> Option<(Option<i64>, &Value)> {
    let (version, value) = match value {
        Value::List(pair) if pair.len() == 2 => (&pair[0], &pair[1]),
        Value::Map(entries) => {
            let named = |names: &[&str]| {
                let is_one = |name: &str| names.contains(&&*plain_name(name));
                let entry = entries
                    .iter()
                    .find(|(key, _)| key.as_name().is_some_and(is_one));
                entry.map(|(_, value)| value)
            };
            let (version, value) = (named(&VERSION_NAMES)?, named(&["value", "val"]));
            let is_all = entries.len() == 1 + usize::from(value.is_some());
            is_all.then_some((version, value.unwrap_or(&Value::Nil)))?
        }
        _ => return None,
    };
    (version.is_nil() || version.as_int().is_some()).then_some((version.as_int(), value))
}
