//! Splits a gate or a campaign into shards that can run on different machines.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::file::Case;

/// Shard `number` of `count`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Shard {
    /// Starts at 1.
    number: usize,
    count: usize,
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let parts = text.split_once('/');
        let parts = parts.and_then(|(a, b)| Some((a.parse().ok()?, b.parse().ok()?)));
        match parts {
            Some((number, count)) if 1 <= number && number <= count => Ok(Shard { number, count }),
            _ => Err("expected a shard such as 2/4 (the second of four)".to_owned()),
        }
    }
}

impl TryFrom<String> for Shard {
    type Error = String;

    fn try_from(text: String) -> Result<Shard, String> {
        text.parse()
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> String {
        format!("{}/{}", shard.number, shard.count)
    }
}

/// The only shard of work that is not split.
impl Default for Shard {
    fn default() -> Shard {
        Shard {
            number: 1,
            count: 1,
        }
    }
}

impl Shard {
    pub fn count(self) -> usize {
        self.count
    }

    /// Whether it gets the item at this position, if items are dealt out in turn.
    pub fn has(self, position: usize) -> bool {
        position % self.count + 1 == self.number
    }

    /// The position of the item that it gets after `own` others.
    pub fn position(self, own: usize) -> usize {
        own.wrapping_mul(self.count).wrapping_add(self.number - 1)
    }

    pub fn all(count: usize) -> impl Iterator<Item = Shard> {
        (1..=count).map(move |number| Shard { number, count })
    }

    pub fn number(self) -> usize {
        self.number
    }

    /// The label used in file names, such as `2of4`.
    pub fn text(self) -> String {
        format!("{}of{}", self.number, self.count)
    }

    /// Whether restarting this shard makes the journal labeled `part` obsolete. A journal becomes
    /// obsolete if it belongs to this shard or was written with a different shard count.
    pub fn supersedes(self, part: &str) -> bool {
        part == self.text() || !part.ends_with(&format!("of{}", self.count))
    }

    /// Selects this shard's runs, round-robin. Adjacent runs take similar times, so the shards are
    /// balanced. If a case spans several shards, its `at-least` is checked only after merging.
    pub fn of(self, cases: Vec<Case>) -> Vec<Case> {
        let mut before = 0;
        let mine = cases.into_iter().filter_map(|mut case| {
            let count = case.seeds.count();
            // How many of the case's seeds come before this shard's first seed.
            let left_out = match count {
                Some(_) => (self.number - 1 + self.count - before % self.count) % self.count,
                None => self.number - 1,
            };
            before += count.unwrap_or(0);
            case.seeds = case.seeds.every(self.count, left_out)?;
            case.is_part = case.seeds.count() != count || count.is_none() && self.count > 1;
            Some(case)
        });
        mine.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::file;

    #[test]
    fn shards_partition_the_runs_evenly() {
        let text = "[[case]]\nworkload = ['a', 'b']\nseeds = '1-3'\n[[case]]\nseeds = '5-9'";
        let cases = file::parse(text).unwrap().cases;
        let runs = |cases: &[Case]| -> Vec<(String, u64)> {
            let runs = cases.iter().flat_map(|case| {
                let seeds = case.seeds.iter();
                seeds.map(|seed| (case.name.clone(), seed))
            });
            runs.collect()
        };
        for count in 1..=12 {
            let parts = Shard::all(count).map(|part| part.of(cases.clone()));
            let parts: Vec<_> = parts.map(|part| runs(&part)).collect();
            let sizes = parts.iter().map(Vec::len);
            let (least, most) = (sizes.clone().min(), sizes.max());
            assert!(most.unwrap() - least.unwrap() <= 1, "{parts:?}");
            let mut all = parts.concat();
            all.sort_unstable();
            assert_eq!(all, runs(&cases));
        }
    }

    #[test]
    fn split_cases_are_marked_as_partial() {
        let cases = file::parse("[[case]]\nseeds = '1-2'").unwrap().cases;
        let parts = |count| Shard { number: 1, count }.of(cases.clone());
        assert!(!parts(1)[0].is_part);
        assert!(parts(2)[0].is_part);
    }

    #[test]
    fn invalid_shards_are_rejected() {
        for text in ["", "0/2", "3/2", "1", "a/b", "1/0", "-1/2"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
        assert_eq!(
            "2/4".parse(),
            Ok(Shard {
                number: 2,
                count: 4
            })
        );
    }
}
