//! The seeds of a case: a finite list or an open-ended range.

use std::collections::HashSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::text::typed::Whole;

/// Maximum number of runs in a gate. An open-ended case counts as one run.
pub const RUNS_MAX: u64 = 100_000;

/// A non-empty sequence of distinct seeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(try_from = "Written")]
pub enum Seeds {
    /// `first`, `first + step` and so on, until time runs out.
    Endless { first: u64, step: u64 },
    #[serde(untagged)]
    These(Vec<u64>),
}

#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected seeds such as 7, \"1-20\", \"1-\" or [1, 5, 9]"
)]
enum Written {
    One(u64),
    Range(String),
    List(Vec<Whole>),
    Endless {
        #[serde(rename = "Endless")]
        endless: Every,
    },
}

#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
struct Every {
    first: u64,
    step: u64,
}

impl TryFrom<Written> for Seeds {
    type Error = String;

    fn try_from(written: Written) -> Result<Seeds, String> {
        match written {
            Written::One(seed) => Ok(Seeds::These(vec![seed])),
            Written::Range(text) => text.parse(),
            Written::List(list) => Seeds::these(list.into_iter().map(|Whole(seed)| seed).collect()),
            Written::Endless {
                endless: Every { first, step },
            } => Ok(Seeds::Endless { first, step }),
        }
    }
}

impl FromStr for Seeds {
    type Err = String;

    /// Parses `7`, `1-20`, a list such as `1-3 7`, or the open-ended `1-`.
    fn from_str(text: &str) -> Result<Seeds, String> {
        // Accept spaces around the dash. Also accept an en dash, which word processors insert.
        let joined = text.replace('–', "-");
        let joined: Vec<&str> = joined.split('-').map(str::trim).collect();
        let joined = joined.join("-");
        let parts = joined.split([',', ' ']).filter(|part| !part.is_empty());
        let mut parts: Vec<Seeds> = parts
            .map(|part| range(part, text))
            .collect::<Result<_, _>>()?;
        if parts.len() == 1 {
            return Ok(parts.remove(0));
        }
        let mut all = Vec::new();
        for part in parts {
            match part {
                Seeds::These(some) => all.extend(some),
                Seeds::Endless { .. } => {
                    return Err(format!(
                        "invalid seeds {text:?}: a range with no end cannot be combined with \
                         other seeds"
                    ));
                }
            }
        }
        Seeds::these(all)
    }
}

/// Parses one seed or range. `all` is the full input, for error messages.
fn range(text: &str, all: &str) -> Result<Seeds, String> {
    if let Ok(seed) = text.parse() {
        return Ok(Seeds::These(vec![seed]));
    }
    let wrong = || format!("invalid seeds {all:?}; expected a number or a range such as \"1-20\"");
    let bounds = text.split_once("..").or_else(|| text.split_once('-'));
    let (first, last) = bounds.ok_or_else(wrong)?;
    let first = first.parse().map_err(|_| wrong())?;
    if last.is_empty() {
        return Ok(Seeds::Endless { first, step: 1 });
    }
    let last = last.parse().map_err(|_| wrong())?;
    // Stop one seed past the limit, so that the caller can still tell that the range is too long.
    Seeds::these((first..=last).take(RUNS_MAX as usize + 1).collect())
}

impl Seeds {
    fn these(list: Vec<u64>) -> Result<Seeds, String> {
        let unique: HashSet<u64> = list.iter().copied().collect();
        match list.len() {
            0 => Err("there are no seeds; give at least one".to_owned()),
            count if count > unique.len() => Err("a seed is given twice".to_owned()),
            _ => Ok(Seeds::These(list)),
        }
    }

    pub fn first(&self) -> u64 {
        match self {
            Seeds::These(list) => list[0],
            Seeds::Endless { first, .. } => *first,
        }
    }

    /// The number of seeds, or `None` if open-ended.
    pub fn count(&self) -> Option<usize> {
        match self {
            Seeds::These(list) => Some(list.len()),
            Seeds::Endless { .. } => None,
        }
    }

    pub fn iter(&self) -> Box<dyn Iterator<Item = u64> + '_> {
        match self {
            Seeds::These(list) => Box::new(list.iter().copied()),
            Seeds::Endless { first, step } => {
                Box::new((*first..=u64::MAX).step_by(usize::try_from(*step).unwrap_or(usize::MAX)))
            }
        }
    }

    pub fn has(&self, seed: u64) -> bool {
        match self {
            Seeds::These(list) => list.contains(&seed),
            Seeds::Endless { first, step } => {
                seed >= *first && (seed - first).is_multiple_of(*step)
            }
        }
    }

    /// Skips `left_out` seeds, then takes one seed in every `step`. `None` if no seeds remain.
    pub fn every(&self, step: usize, left_out: usize) -> Option<Seeds> {
        match self {
            Seeds::These(list) => {
                let mine: Vec<u64> = list.iter().skip(left_out).step_by(step).copied().collect();
                (!mine.is_empty()).then_some(Seeds::These(mine))
            }
            Seeds::Endless { first, step: each } => Some(Seeds::Endless {
                first: first.saturating_add(each.saturating_mul(left_out as u64)),
                step: each.saturating_mul(step as u64),
            }),
        }
    }
}

/// Formats consecutive seeds as a range.
impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = match self {
            Seeds::These(list) => list,
            Seeds::Endless { first, step: 1 } => return write!(f, "{first}-"),
            Seeds::Endless { first, step } => return write!(f, "{first}- (step {step})"),
        };
        let ranges = list.chunk_by(|a, b| a.checked_add(1) == Some(*b));
        for (n, range) in ranges.enumerate() {
            let space = if n == 0 { "" } else { " " };
            match range {
                [first, .., last] => write!(f, "{space}{first}-{last}")?,
                _ => write!(f, "{space}{}", range[0])?,
            }
        }
        Ok(())
    }
}

/// A finite, non-empty list of distinct seeds, parsed from text such as `7` or `1-20`.
#[derive(Debug, Clone)]
pub struct SeedList(pub Vec<u64>);

impl FromStr for SeedList {
    type Err = String;

    fn from_str(text: &str) -> Result<SeedList, String> {
        match text.parse()? {
            Seeds::These(list) if list.len() as u64 <= RUNS_MAX => Ok(SeedList(list)),
            Seeds::These(_) => Err(format!("expected at most {RUNS_MAX} seeds")),
            Seeds::Endless { .. } => Err(format!("{text:?} has no end; use a range like 1-1000")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_round_trip() {
        for typed in ["1 - 3, 7 9–10,", "1-3,7,9-10"] {
            assert_eq!(typed.parse::<Seeds>().unwrap().to_string(), "1-3 7 9-10");
        }
        assert!("1-3 7-".parse::<Seeds>().unwrap_err().contains("no end"));
        for text in ["7", "1-20", "1-", "1-3 7 9-10"] {
            let seeds: Seeds = text.parse().unwrap();
            assert_eq!(seeds.to_string(), text);
            let json = serde_json::to_string(&seeds).unwrap();
            assert_eq!(
                serde_json::from_str::<Seeds>(&json).unwrap(),
                seeds,
                "{json}"
            );
        }
    }

    #[test]
    fn shards_of_an_open_range_are_open_ended() {
        let all: Seeds = "5-".parse().unwrap();
        let mine = all.every(3, 1).unwrap();
        assert_eq!(mine.iter().take(3).collect::<Vec<_>>(), [6, 9, 12]);
        assert_eq!("1-2".parse::<Seeds>().unwrap().every(3, 2), None);
        let last: Seeds = "18446744073709551615-".parse().unwrap();
        assert_eq!(last.iter().count(), 1);
    }
}
