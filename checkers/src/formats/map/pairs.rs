//! Takes Jepsen's `[key value]` pairs apart, also beside a key in another field, such as a tenant.

use super::Map;
use crate::formats::lexicon::Role;
use crate::formats::unused::reads_pair;
use crate::history::{Op, OpType};

impl Map {
    /// Says that each value is `[key value]`.
    pub(crate) fn of_pairs() -> Map {
        Map::of_field(Role::Key, "value.0")
    }

    /// The entries for both parts of the key, if `events` have keys and still have pairs. `layout`
    /// is the map by which they were read, unless they have the standard fields.
    pub(crate) fn with_keys_of_pairs(layout: Option<&Map>, events: &[&Op]) -> Option<Map> {
        let standard = [Role::Key, Role::Value].map(|role| (role, role.name().to_owned()));
        let fields = layout.map_or(&standard[..], |layout| &layout.fields);
        let invocations = || events.iter().filter(|op| op.kind == OpType::Invoke);
        let are_pairs = invocations().all(|op| matches!(op.value.as_items(), Some([_, _])))
            && invocations().any(|op| op.key.is_some())
            && invocations().any(|op| reads_pair(&op.f, &op.value));
        let mut keys = Map::of_pairs();
        let is_open = fields.contains(&standard[1]) && !fields.contains(&keys.fields[0]);
        let others = fields.iter().filter(|(role, _)| *role == Role::Key);
        keys.fields.splice(0..0, others.cloned());
        (are_pairs && is_open).then_some(keys)
    }
}
