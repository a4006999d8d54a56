//! Finds the node that a refusal names. A hint only ever selects one of the cluster's nodes, so no
//! response can send a client anywhere else.

use std::collections::BTreeSet;

use crate::topology::node::NodeId;

/// The words by which a response may name each node, such as its address.
#[derive(Debug, Default)]
pub(super) struct Names(pub Vec<Vec<String>>);

impl Names {
    /// The one node, other than the refusing one, that the text names.
    pub fn node_in(&self, text: &str, refusing: NodeId) -> Option<NodeId> {
        let is_part = |letter: char| letter.is_alphanumeric() || ".-_".contains(letter);
        let words = text.split(|letter| !is_part(letter));
        let words: BTreeSet<&str> = words.map(|word| word.trim_end_matches('.')).collect();
        // A port that several nodes share names none of them.
        let is_unique = |name: &String| self.0.iter().filter(|own| own.contains(name)).count() == 1;
        let is_named = |node: &NodeId| {
            let mut names = self.0[node.0].iter();
            *node != refusing && names.any(|name| words.contains(&**name) && is_unique(name))
        };
        match Vec::from_iter(NodeId::all(self.0.len()).filter(is_named))[..] {
            [node] => Some(node),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_name_of_one_other_node_is_a_hint() {
        let names = [
            ["n1", "10.0.0.1", "80"],
            ["n2", "10.0.0.2", "80"],
            ["n3", "10.0.0.21", "7003"],
        ];
        let names = Names(Vec::from(names.map(|own| own.map(str::to_owned).to_vec())));
        for (text, expected) in [
            ("http://10.0.0.21:9000/kv/1", Some(2)),
            (r#"{"leader":"localhost:7003"}"#, Some(2)),
            ("n1 is a follower; try 10.0.0.2.", Some(1)),
            ("try 10.0.0.2:80", Some(1)),
            ("try localhost:80", None),
            ("members: n2, n3", None),
            ("http://example.invalid:70031/", None),
        ] {
            let found = names.node_in(text, NodeId(0));
            assert_eq!(found, expected.map(NodeId), "{text}");
        }
    }
}
