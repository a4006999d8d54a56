//! Tells the order of a set, which is chance, from that of a list with a rare mistake.
//!
//! The measure is Kendall's rank correlation, once with the order of the writes, and once between
//! the store and its reference instances. A process may list all its sets by one hash function, so
//! lists with the same members count for less than independent ones.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::instance::Instance;
use super::recorded::{Group, Recorded};
use super::responses::response_to;
use super::samples::{DEVIATIONS_MIN, Variation, values_at};
use super::texts::{self, TOKENS_MAX};
use super::written::{is_word, text_of};

/// The order of a set may depend on the writes this much, as through collisions.
const CORRELATION_MAX: f64 = 0.2;
const CORRELATION_IN_OPERATION_MAX: f64 = 0.6;
/// The order of a set may differ between so many of its reads, but not that of a list.
const CHANGED_PERCENT_MIN: usize = 40;
const REPEATED_READS_MIN: usize = 8;
const ROW_ENDS: [char; 2] = ['\n', ';'];
const GROUPS_MAX: usize = 500;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Member {
    /// The operation that has first written it, and the place in its text.
    written_at: (usize, usize),
    text: String,
}

/// The lists of one response, each with its depth among the lists at its path.
type Lists = Vec<(usize, Vec<Member>)>;

/// For two members, how much more often the first was expected before the second than after it.
type Weights = BTreeMap<(String, String), f64>;

/// The pairs of members in the lists of one process.
#[derive(Default)]
struct Pairs {
    count: f64,
    /// Those in the expected order, less the others.
    balance: f64,
    /// The variance of the balance if each list had a random order of its own.
    variance: f64,
    weights: Weights,
    /// Whether the process has had another order than the store.
    has_varied: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Expected {
    AsWritten,
    AsInStore,
}

/// What is compared with the expected order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Unit {
    PairOfOperations,
    /// Two members of one operation, which may be a key and its value.
    PairInOperation,
    /// A list that repeats members has no ranks, so it is compared with its reverse.
    List,
}

/// What the lists at one path have shown.
#[derive(Default)]
pub(super) struct Orders<'a> {
    /// By the depth of the lists, and then by the process.
    pairs: BTreeMap<(usize, Unit, Expected), BTreeMap<usize, Pairs>>,
    /// How often a list was read twice without a change, and how often its order then differed.
    repeated: [usize; 2],
    /// The length of each group's longest list.
    pub lengths: Vec<(usize, &'a Group)>,
}

/// The variance of the balance if all members have one random order.
fn variance(weights: &Weights) -> f64 {
    let mut sums = BTreeMap::<&str, f64>::new();
    for ((first, second), weight) in weights {
        *sums.entry(first).or_default() += weight;
        *sums.entry(second).or_default() -= weight;
    }
    let terms = weights.values().chain(sums.values());
    terms.map(|term| term * term).sum::<f64>() / 3.0
}

/// The length of the longest common subsequence.
fn in_common<'m>(one: impl Iterator<Item = &'m Member>, other: &[Member]) -> usize {
    let mut lengths = vec![0; other.len() + 1];
    for member in one {
        let before = lengths.clone();
        for (at, candidate) in other.iter().enumerate() {
            let extended = before[at] + usize::from(member == candidate);
            lengths[at + 1] = extended.max(before[at + 1]).max(lengths[at]);
        }
    }
    lengths[other.len()]
}

fn sorted(list: &[Member]) -> Vec<Member> {
    let mut sorted = list.to_vec();
    sorted.sort();
    sorted
}

impl Pairs {
    fn add(&mut self, unit: Unit, list: &[Member], expected: &[Member]) {
        if unit == Unit::List {
            let lead =
                in_common(list.iter(), expected).cmp(&in_common(list.iter().rev(), expected));
            self.balance += f64::from(lead as i8);
            self.count += f64::from(lead.is_ne());
            self.variance += f64::from(lead.is_ne());
            return;
        }
        let rank = |member| expected.iter().position(|other| other == member);
        let (ranks, mut weights) = (Vec::from_iter(list.iter().map(rank)), Weights::new());
        for (at, first) in list.iter().enumerate() {
            for (later, second) in list.iter().enumerate().skip(at + 1) {
                if (first.written_at.0 == second.written_at.0) == (unit == Unit::PairInOperation) {
                    let sign = if ranks[at] < ranks[later] { 1.0 } else { -1.0 };
                    let [one, other] = [first, second].map(|member| member.text.clone());
                    let (key, weight) =
                        if one < other { ((one, other), sign) } else { ((other, one), -sign) };
                    weights.insert(key, weight);
                    self.count += 1.0;
                    self.balance += sign;
                }
            }
        }
        self.variance += variance(&weights);
        for (key, weight) in weights {
            *self.weights.entry(key).or_default() += weight;
        }
    }
}

impl Group {
    fn member(&self, text: String) -> Option<Member> {
        let written_at = self.written_at(&text)?;
        // The name of an operation may be a label in front of the members.
        let is_label = self
            .operations
            .iter()
            .any(|operation| operation.name == text);
        (!is_label && text != self.name).then_some(Member { written_at, text })
    }

    /// A row is known by its newest word, or else by a number that is not its position.
    fn member_of_row(&self, row: &Json, position: usize) -> Option<Member> {
        let within: Vec<&Json> = match row {
            Json::Array(items) => items.iter().collect(),
            Json::Object(fields) => fields.values().collect(),
            scalar => {
                let text = text_of(scalar)?;
                let words = texts::words(&text).filter_map(|word| self.member(word.to_owned()));
                return self.member(text.clone()).or_else(|| words.max());
            }
        };
        let is_position = |value: &Json| *value == position || *value == position + 1;
        let data = within.into_iter().filter(|value| !is_position(value));
        let members = data.filter_map(|value| self.member_of_row(value, position));
        members.max_by_key(|member| (is_word(&member.text), member.written_at))
    }

    fn members_of_text(&self, text: &str) -> Vec<Member> {
        let tokens = texts::tokens(text).take(TOKENS_MAX);
        tokens
            .filter_map(|token| self.member(token.to_owned()))
            .collect()
    }

    fn lists(&self, response: &Json, path: &str) -> Lists {
        let mut lists = Lists::new();
        for (depth, value) in values_at(response, path) {
            match value {
                Json::Array(rows) => {
                    let rows = rows.iter().take(TOKENS_MAX).enumerate();
                    lists.push((
                        depth,
                        rows.filter_map(|(at, row)| self.member_of_row(row, at))
                            .collect(),
                    ));
                }
                Json::String(text) if text.trim().contains(ROW_ENDS) => {
                    let rows = text.split(ROW_ENDS).take(TOKENS_MAX);
                    let rows = Vec::from_iter(rows.map(|row| self.members_of_text(row)));
                    lists.push((
                        depth,
                        rows.iter()
                            .filter_map(|row| row.iter().max().cloned())
                            .collect(),
                    ));
                    lists.extend(rows.into_iter().map(|row| (depth + 1, row)));
                }
                Json::String(text) if !self.has_sent(text) => {
                    lists.push((depth, self.members_of_text(text)))
                }
                _ => {}
            }
        }
        lists.retain(|(_, members)| members.len() > 1);
        lists
    }

    /// The members of a list as often, and in the order, as requests have had them.
    fn as_written(&self, list: &[Member]) -> Vec<Member> {
        let mut written = Vec::new();
        for operation in &self.operations {
            let mut found = BTreeMap::new();
            for member in list {
                found
                    .extend(texts::positions(&operation.text, &member.text).map(|at| (at, member)));
            }
            written.extend(found.into_values().cloned());
        }
        written
    }

    /// The store's responses to the operations of this name, each with that of the instance. For a
    /// read, they are those in the instance's last dump.
    fn compared<'a>(&'a self, name: &str, instance: &'a Instance) -> Vec<[&'a Json; 2]> {
        let operations = self.operations.iter().zip(&instance.responses);
        let named = operations.filter(|(operation, _)| operation.name == name);
        let of_dump = instance.dumps.last().and_then(|(position, reads)| {
            let own = self.dumps.iter().find(|dump| dump.position == *position)?;
            Some([response_to(&own.reads, name)?, response_to(reads, name)?])
        });
        let pairs = named.filter_map(|(own, other)| Some([&**own.responses.as_ref()?, &**other]));
        pairs.chain(of_dump).collect()
    }
}

impl<'a> Orders<'a> {
    pub fn of(recorded: &'a Recorded, name: &str, path: &str) -> Orders<'a> {
        let mut orders = Orders::default();
        let step = recorded.groups.len() / GROUPS_MAX + 1;
        let groups = recorded.groups.values().enumerate();
        for (_, group) in groups.filter(|(at, group)| at % step == 0 || group.instances.len() > 1) {
            let mut longest = None;
            for (process, instance) in (1..).zip(&group.instances) {
                for responses in group.compared(name, instance) {
                    let [own, others] = responses.map(|response| group.lists(response, path));
                    if process == 1 {
                        longest = longest.max(own.iter().map(|(_, list)| list.len()).max());
                        orders.add(group, 0, &own, &Lists::new());
                    }
                    orders.add(group, process, &others, &own);
                }
            }
            orders.lengths.extend(longest.map(|length| (length, group)));
            let own = group
                .dumps
                .windows(2)
                .filter(|pair| pair[0].position == pair[1].position);
            let own = own.map(|pair| (&pair[0].reads, &pair[1].reads));
            for dumps in own.chain(group.instances.iter().flat_map(Instance::repeated_dumps)) {
                if let [Some(one), Some(other)] =
                    [dumps.0, dumps.1].map(|reads| response_to(reads, name))
                {
                    let [one, other] = [one, other].map(|response| group.lists(response, path));
                    if one.iter().any(|(_, list)| list.len() > 2) {
                        orders.repeated[0] += 1;
                        orders.repeated[1] += usize::from(one != other);
                    }
                }
            }
        }
        orders
    }

    fn add(&mut self, group: &Group, process: usize, lists: &Lists, in_store: &Lists) {
        for (depth, list) in lists {
            let members = sorted(list);
            let repeats = members.windows(2).any(|pair| pair[0] == pair[1]);
            let as_written = if repeats { group.as_written(list) } else { members.clone() };
            let mut same = in_store.iter().filter(|(own, _)| own == depth);
            let same = same.find(|(_, other)| sorted(other) == members);
            let as_in_store = same.map(|(_, other)| (Expected::AsInStore, other));
            let units: &[Unit] = if repeats {
                &[Unit::List]
            } else {
                &[Unit::PairOfOperations, Unit::PairInOperation]
            };
            for (expected, order) in [(Expected::AsWritten, &as_written)]
                .into_iter()
                .chain(as_in_store)
            {
                for unit in units {
                    let processes = self.pairs.entry((*depth, *unit, expected)).or_default();
                    let pairs = processes.entry(process).or_default();
                    pairs.add(*unit, list, order);
                    pairs.has_varied |= expected == Expected::AsInStore
                        && if repeats { list != order } else { pairs.balance < pairs.count };
                }
            }
        }
    }

    pub fn variation(&self) -> Variation {
        let [repeated, changed] = self.repeated;
        if repeated >= REPEATED_READS_MIN && 100 * changed >= CHANGED_PERCENT_MIN * repeated {
            return Variation::Random;
        }
        // The columns of a row share the path of its list, and never change places.
        let has_varied = |(depth, unit, _): &(usize, Unit, Expected)| {
            let processes = self.pairs.get(&(*depth, *unit, Expected::AsInStore));
            processes
                .into_iter()
                .flatten()
                .any(|(_, pairs)| pairs.has_varied)
        };
        let has_any_varied = self.pairs.keys().any(has_varied);
        let judged = self
            .pairs
            .iter()
            .filter(|(key, _)| has_varied(key) || !has_any_varied);
        let order = |(&(_, unit, expected), processes): (&_, &BTreeMap<usize, Pairs>)| {
            let (mut sum, mut weight) = (0.0, 0.0);
            for pairs in processes.values().filter(|pairs| pairs.count > 0.0) {
                let variance = pairs.variance.max(variance(&pairs.weights));
                sum += pairs.count * pairs.balance / variance;
                weight += pairs.count * pairs.count / variance;
            }
            let sum: f64 = if expected == Expected::AsWritten { f64::abs(sum) } else { sum };
            let most = if unit == Unit::PairInOperation {
                CORRELATION_IN_OPERATION_MAX
            } else {
                CORRELATION_MAX
            };
            if sum <= most * weight {
                Variation::Random
            } else if sum < DEVIATIONS_MIN * weight.sqrt() {
                Variation::Unclear
            } else {
                Variation::Rare
            }
        };
        judged.map(order).max().unwrap_or(Variation::Random)
    }
}
