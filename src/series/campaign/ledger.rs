//! The ledger of a campaign's runs, which divides the time among the alternatives of a decision.
//!
//! A case is a path of decisions, such as `swarm`, `full disk`, `follower`, `catching up`. At each
//! step, the alternative with the lowest price wins:
//!
//! ```text
//! price = (its seconds so far + a run's mean seconds) × its waste / its shares
//! ```
//!
//! So alternatives share the time equally, unless their runs are wasted, here or wherever else the
//! same alternative was picked. Most deep decisions are made only once on their path. There, the
//! seconds and the waste on all paths decide, or else one wasted run would bar an alternative.

use std::collections::BTreeMap;
use std::fmt::Display;

/// The memory counts the tries of the first decisions only, which keeps it small.
const REMEMBERED_DEPTH: usize = 4;
/// Above this [`waste`], most runs are wasted.
const TOLERATED_WASTE: f64 = 2.0;

/// One run.
struct Entry {
    /// The position of its combination.
    at: usize,
    path: Vec<String>,
    /// The time of one core. For a run in progress, an estimate.
    seconds: f64,
    has_ended: bool,
    is_wasted: bool,
}

#[derive(Default)]
pub struct Ledger {
    entries: Vec<Entry>,
    /// The number of earlier campaigns that have tried each path, by [`remembered`].
    pub earlier: BTreeMap<String, u32>,
}

/// One alternative of a decision.
pub struct Offer<T> {
    label: String,
    value: T,
    is_promised: bool,
    shares: usize,
}

/// The decisions that have been made for the next run.
#[derive(Clone)]
pub struct Choice<'a> {
    ledger: &'a Ledger,
    pub path: Vec<String>,
    /// The runs whose paths begin with these decisions.
    below: Vec<&'a Entry>,
    reasons: Vec<String>,
}

/// The label of a victim without peers, as journals and saved states have it.
pub const SINGLE_NODE: &str = "lone node";

/// The names under which the memory counts a path and its beginnings.
pub fn remembered(path: &[String]) -> impl Iterator<Item = String> {
    (1..=path.len().min(REMEMBERED_DEPTH)).map(|depth| path[..depth].join(" > "))
}

impl<T> Offer<T> {
    pub fn new(label: impl Display, value: T) -> Offer<T> {
        Offer {
            label: label.to_string(),
            value,
            is_promised: true,
            shares: 1,
        }
    }

    /// Gives it as much time as so many others together.
    #[must_use]
    pub fn with_shares(self, shares: usize) -> Offer<T> {
        Offer {
            shares: shares.max(1),
            ..self
        }
    }

    #[must_use]
    pub fn promised(self, is_promised: bool) -> Offer<T> {
        Offer {
            is_promised,
            ..self
        }
    }
}

fn seconds(entries: &[&Entry]) -> f64 {
    entries.iter().fold(0.0, |sum, it| sum + it.seconds)
}

fn mean_seconds(entries: &[&Entry]) -> Option<f64> {
    let ended = Vec::from_iter(entries.iter().copied().filter(|it| it.has_ended));
    (!ended.is_empty()).then(|| seconds(&ended) / ended.len() as f64)
}

/// The runs for each one that was not wasted.
fn waste(entries: &[&Entry]) -> f64 {
    let ended = entries.iter().filter(|it| it.has_ended);
    let useful = ended.clone().filter(|it| !it.is_wasted);
    (1 + ended.count()) as f64 / (1 + useful.count()) as f64
}

impl Ledger {
    pub fn choice(&self) -> Choice<'_> {
        Choice {
            ledger: self,
            path: Vec::new(),
            below: self.entries.iter().collect(),
            reasons: Vec::new(),
        }
    }

    /// Until it ends, a run is charged what the runs most like it have taken.
    pub fn begin(&mut self, at: usize, path: &[String]) {
        let mut choice = self.choice();
        let mut seconds = choice.run_seconds();
        for label in path {
            choice = choice.with(label);
            seconds = mean_seconds(&choice.below).unwrap_or(seconds);
        }
        self.entries.push(Entry {
            at,
            path: path.to_vec(),
            seconds,
            has_ended: false,
            is_wasted: false,
        });
    }

    /// A run is wasted if it has no verdict, or only repeats a finding.
    pub fn end(&mut self, at: usize, seconds: f64, is_wasted: bool) {
        let mut open = self.entries.iter_mut().filter(|it| !it.has_ended);
        if let Some(entry) = open.find(|it| it.at == at) {
            entry.seconds = seconds;
            entry.has_ended = true;
            entry.is_wasted = is_wasted;
        }
    }

    fn with_label(&self, label: &str) -> Vec<&Entry> {
        let has_it = |it: &&Entry| it.path.iter().any(|own| own == label);
        self.entries.iter().filter(has_it).collect()
    }

    /// Whether most runs with this alternative were wasted.
    pub fn is_wasteful(&self, label: &str) -> bool {
        waste(&self.with_label(label)) > TOLERATED_WASTE
    }
}

/// The later fields decide between equal prices, as those of alternatives that have had no run.
#[derive(PartialEq, PartialOrd)]
struct Rank {
    price: f64,
    is_unpromised: bool,
    /// How many earlier campaigns have tried it.
    earlier: u32,
    price_anywhere: f64,
}

impl<'a> Choice<'a> {
    /// Makes a decision that has no alternative.
    #[must_use]
    pub fn with(&self, label: impl Display) -> Choice<'a> {
        let label = label.to_string();
        let mut next = self.clone();
        (next.below).retain(|it| it.path.get(self.path.len()) == Some(&label));
        next.path.push(label.clone());
        next.reasons.push(label);
        next
    }

    /// The runs that have begun with these decisions.
    pub fn runs(&self) -> usize {
        self.below.len()
    }

    /// Those of them that had this decision too.
    pub fn runs_with(&self, label: &str) -> usize {
        let has_it = |it: &&&Entry| it.path.iter().any(|own| own == label);
        self.below.iter().filter(has_it).count()
    }

    pub fn is_running(&self) -> bool {
        self.below.iter().any(|it| !it.has_ended)
    }

    /// Each decision, with the time that it and its alternatives had had.
    pub fn reason(&self) -> String {
        self.reasons.join(" > ").replace(SINGLE_NODE, "single node")
    }

    fn run_seconds(&self) -> f64 {
        let all = Vec::from_iter(&self.ledger.entries);
        mean_seconds(&all).filter(|it| *it > 0.0).unwrap_or(1.0)
    }

    fn rank<T>(&self, offer: &Offer<T>, run_seconds: f64) -> Rank {
        let next = self.with(&offer.label);
        let anywhere = self.ledger.with_label(&offer.label);
        let waste_anywhere = waste(&anywhere);
        let is_spared = next.below.is_empty() && waste_anywhere <= TOLERATED_WASTE;
        let waste = if is_spared { 1.0 } else { waste(&next.below) * waste_anywhere };
        let earlier = self.ledger.earlier.get(&next.path.join(" > "));
        Rank {
            price: (seconds(&next.below) + run_seconds) * waste / offer.shares as f64,
            is_unpromised: !offer.is_promised,
            earlier: earlier.copied().unwrap_or_default(),
            price_anywhere: (seconds(&anywhere) + run_seconds) * waste_anywhere,
        }
    }

    /// The alternatives, the cheapest first, each with the choice that it leads to. Of equal ones,
    /// the first offer wins.
    pub fn among<T>(&self, offers: impl IntoIterator<Item = Offer<T>>) -> Vec<Picked<'a, T>> {
        let run_seconds = self.run_seconds();
        let mut ranked =
            Vec::from_iter((offers.into_iter()).map(|it| (self.rank(&it, run_seconds), it)));
        ranked.sort_by(|a, b| a.0.partial_cmp(&b.0).expect("a price is a number"));
        let count = ranked.len();
        let picked = |(_, offer): (Rank, Offer<T>)| {
            let mut choice = self.with(&offer.label);
            if let Some(reason) = choice.reasons.last_mut().filter(|_| count > 1) {
                let own = seconds(&choice.below);
                let all = seconds(&self.below);
                *reason += &format!(" (1 of {count}, had {own:.0} of {all:.0} s)");
            }
            Picked {
                value: offer.value,
                choice,
            }
        };
        ranked.into_iter().map(picked).collect()
    }

    /// Goes on with the cheapest alternative.
    pub fn pick<T>(&mut self, offers: impl IntoIterator<Item = Offer<T>>) -> Option<T> {
        let picked = self.among(offers).into_iter().next()?;
        *self = picked.choice;
        Some(picked.value)
    }
}

pub struct Picked<'a, T> {
    pub value: T,
    pub choice: Choice<'a>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Makes 600 runs, and counts those of each alternative. `slow` takes ten times as long, and
    /// the runs of `failing` are wasted.
    fn runs(offers: impl Fn() -> [Offer<()>; 2]) -> [usize; 2] {
        let mut ledger = Ledger::default();
        for at in 0..600 {
            let mut choice = ledger.choice();
            choice.pick(offers());
            let path = choice.path;
            ledger.begin(at, &path);
            ledger.end(
                at,
                if path[0] == "slow" { 10.0 } else { 1.0 },
                path[0] == "failing",
            );
        }
        offers().map(|it| ledger.choice().with(it.label).runs())
    }

    fn offer(label: &str) -> Offer<()> {
        Offer::new(label, ())
    }

    #[test]
    fn alternatives_share_the_time_and_not_the_runs() {
        assert_eq!(runs(|| [offer("a"), offer("b")]), [300, 300]);
        assert_eq!(runs(|| [offer("a"), offer("slow")]), [545, 55]);
        assert_eq!(runs(|| [offer("a").with_shares(3), offer("b")]), [450, 150]);
    }

    #[test]
    fn what_is_not_promised_comes_later_and_gets_as_much() {
        let offers = || [offer("a").promised(false), offer("b")];
        let ledger = Ledger::default();
        assert_eq!(ledger.choice().among(offers())[0].choice.path, ["b"]);
        assert_eq!(runs(offers), [300, 300]);
    }

    #[test]
    fn what_is_wasted_gets_less() {
        assert_eq!(runs(|| [offer("a"), offer("failing")]), [592, 8]);
    }

    #[test]
    fn what_is_wasted_on_one_path_is_avoided_on_others() {
        let mut ledger = Ledger::default();
        ledger.begin(0, &["kill".to_owned(), "5 nodes".to_owned()]);
        ledger.end(0, 1.0, true);
        let sizes = [Offer::new("5 nodes", 5), Offer::new("3 nodes", 3)];
        assert_eq!(ledger.choice().with("clock").pick(sizes), Some(3));
    }

    /// Makes 100 runs on as many paths, and counts those that pick `b`. The first `wasted` of them
    /// are wasted.
    fn runs_on_new_paths(wasted: usize) -> usize {
        let mut ledger = Ledger::default();
        let mut runs = 0;
        for at in 0..100 {
            let mut choice = ledger.choice().with(at);
            choice.pick([offer("a"), offer("b")]);
            let path = choice.path;
            let is_b = path[1] == "b";
            runs += usize::from(is_b);
            ledger.begin(at, &path);
            ledger.end(at, 1.0, is_b && runs <= wasted);
        }
        runs
    }

    #[test]
    fn one_wasted_run_does_not_bar_an_alternative_from_new_paths() {
        assert_eq!(runs_on_new_paths(0), 50);
        assert!((48..=50).contains(&runs_on_new_paths(1)));
        assert_eq!(runs_on_new_paths(100), 2);
    }

    #[test]
    fn runs_in_progress_and_earlier_campaigns_count() {
        let next = |ledger: &Ledger| {
            ledger
                .choice()
                .pick(["a", "b"].map(|it| Offer::new(it, it)))
        };
        let mut ledger = Ledger::default();
        assert_eq!(next(&ledger), Some("a"));
        ledger.earlier.insert("a".to_owned(), 1);
        assert_eq!(next(&ledger), Some("b"));
        ledger.begin(0, &["b".to_owned()]);
        assert_eq!(next(&ledger), Some("a"));
    }
}
