//! Joins the keys in Jepsen's `[key value]` pairs with a key in another field, such as a tenant.

use super::Map;
use crate::formats::lexicon::Role;
use crate::formats::unused::reads_pair;
use crate::history::{Op, OpType};

impl Map {
    /// The entries for both parts of the key, if the `events` that this map gave still have pairs.
    pub(crate) fn with_keys_of_pairs(&self, events: &[&Op]) -> Option<Map> {
        let mut invocations = events.iter().filter(|op| op.kind == OpType::Invoke);
        let is_pair = |op: &&Op| matches!(op.value.as_items(), Some([_, _]));
        let are_pairs =
            invocations.clone().all(is_pair) && invocations.any(|op| reads_pair(&op.f, &op.value));
        let mut keys = Map::of_pairs();
        let has_value = self.fields.contains(&(Role::Value, "value".to_owned()));
        let is_joined = self.fields.contains(&keys.fields[0]);
        let others = self.fields.iter().filter(|(role, _)| *role == Role::Key);
        keys.fields.splice(0..0, others.cloned());
        (are_pairs && has_value && !is_joined).then_some(keys)
    }
}
