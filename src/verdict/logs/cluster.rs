//! `nodes/cluster.json`: the addresses and the wall time that a run's logs refer to. It is written
//! before the nodes start, so a run that is in progress or was killed has it too.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::text::clip::escaped;
use crate::verdict::run_dir::RunDir;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterFile {
    /// The wall time at which the history's clock was zero, RFC 3339 in UTC.
    pub time_zero: String,
    /// By the node's name. The clients' address is under `clients`.
    pub addresses: BTreeMap<String, String>,
}

impl ClusterFile {
    pub fn path(run: &RunDir) -> PathBuf {
        run.nodes().join("cluster.json")
    }

    /// `None` if the run's nodes have no addresses, or if it is of an earlier version.
    pub fn read(run: &RunDir) -> Result<Option<ClusterFile>, String> {
        let path = ClusterFile::path(run);
        match fs::read(&path).and_then(|text| Ok(serde_json::from_slice(&text)?)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(format!("cannot read {}: {error}", path.display())),
            Ok(cluster) => Ok(Some(cluster)),
        }
    }

    pub fn write(&self, run: &RunDir) -> io::Result<()> {
        let text = serde_json::to_string_pretty(self)? + "\n";
        fs::write(ClusterFile::path(run), text)
    }
}

/// The name of each address that only one node has.
#[derive(Default)]
pub(super) struct Names(BTreeMap<String, String>);

impl Names {
    pub(super) fn of(cluster: &ClusterFile) -> Names {
        let all = &cluster.addresses;
        let is_own = |address: &String| all.values().filter(|it| *it == address).count() == 1;
        let own = all.iter().filter(|(_, address)| is_own(address));
        Names(BTreeMap::from_iter(
            own.map(|(name, address)| (address.clone(), escaped(name))),
        ))
    }

    pub(super) fn apply(&self, text: &str) -> String {
        let (bytes, mut named) = (text.as_bytes(), String::with_capacity(text.len()));
        let (mut copied, mut at) = (0, 0);
        while at < bytes.len() {
            let begin = at;
            while at < bytes.len() && matches!(bytes[at], b'0'..=b'9' | b'.') {
                at += 1;
            }
            if at - begin >= "1.1.1.1".len() {
                // An address may end a sentence.
                let number = text[begin..at].trim_end_matches('.');
                if let Some(name) = self.0.get(number) {
                    named.extend([&text[copied..begin], name]);
                    copied = begin + number.len();
                }
            }
            at += 1;
        }
        named + &text[copied..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_and_unambiguous_addresses_get_names() {
        let addresses = [
            ("n1", "10.0.0.1"),
            ("n2", "10.0.0.12"),
            ("n3", "10.0.0.3"),
            ("n4", "10.0.0.3"),
        ];
        let names = Names::of(&ClusterFile {
            addresses: addresses.map(|(a, b)| (a.to_owned(), b.to_owned())).into(),
            ..ClusterFile::default()
        });
        assert_eq!(
            names.apply("é10.0.0.1:80 → /10.0.0.12, 110.0.0.1 10.0.0.13 10.0.0.3 to 10.0.0.1."),
            "én1:80 → /n2, 110.0.0.1 10.0.0.13 10.0.0.3 to n1."
        );
    }
}
