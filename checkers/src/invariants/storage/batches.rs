//! Finds the batches that explain a read.
//!
//! It begins with all batches that have not failed. While the latest write to some key differs from
//! what was read, that write's batch cannot count, and is left out. No step is a guess, so the read
//! is wrong as soon as a batch must go that it is owed, or that it has seen.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde_json::json;

use crate::check::budget::{Exhausted, Meter};
use crate::check::report::{Basis, Finding};
use crate::check::spelling::{KEY_AS_TEXT, Spelling, key_text};
use crate::check::words::Moment;
use crate::{OpType, Value};

/// The value nil stands for a delete, or for a key that is absent.
pub struct Row {
    pub key: i64,
    pub value: Value,
}

pub struct Read {
    pub keys: Range<i64>,
    pub rows: Vec<Row>,
    /// The number of batches that had ended when it began.
    pub owed: usize,
    pub at: Moment,
}

struct Batch {
    outcome: OpType,
    at: Moment,
    is_owed: bool,
    /// If a crash has taken it, it has also taken the acknowledged batches up to this position.
    exposed_until: usize,
}

struct Write {
    batch: usize,
    value: Value,
}

#[derive(Default)]
pub struct Batches {
    /// Whether a batch with an unknown outcome can take effect after later ones.
    pub may_be_late: bool,
    pub spelling: Spelling,
    all: Vec<Batch>,
    by_key: BTreeMap<i64, Vec<Write>>,
    /// The number of batches before the last flush or crash.
    settled: usize,
    /// The number of batches before the last crash.
    crashed: usize,
    /// The batches that a crash might have taken, but that were read since the last one.
    survivors: BTreeSet<usize>,
}

/// The write whose absence from a read has left a batch out.
#[derive(Clone, Copy)]
struct Missed<'a> {
    key: i64,
    write: &'a Write,
}

impl Batches {
    pub fn begin(&mut self, writes: Vec<Row>, at: Moment) {
        let batch = self.all.len();
        self.all.push(Batch {
            outcome: OpType::Info,
            at,
            is_owed: false,
            exposed_until: 0,
        });
        for Row { key, value } in writes {
            let writes = self.by_key.entry(key).or_default();
            writes.pop_if(|it| it.batch == batch);
            writes.push(Write { batch, value });
        }
    }

    pub fn end(&mut self, batch: usize, outcome: OpType, at: Moment) {
        let batch = &mut self.all[batch];
        batch.outcome = outcome;
        batch.at = at;
        batch.is_owed = outcome == OpType::Ok && batch.exposed_until == 0;
    }

    pub fn flush(&mut self, owed: usize) {
        self.settled = self.settled.max(owed);
        for batch in std::mem::take(&mut self.survivors) {
            self.all[batch].is_owed = true;
        }
    }

    pub fn crash(&mut self) {
        let end = self.all.len();
        for batch in &mut self.all[self.settled..] {
            batch.is_owed = false;
            batch.exposed_until = end;
        }
        self.settled = end;
        self.crashed = end;
        self.survivors.clear();
    }

    pub fn judge(
        &mut self,
        read: &Read,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Finding>, Exhausted> {
        let mut seen = BTreeMap::new();
        for row in read.rows.iter().filter(|it| !it.value.is_nil()) {
            let is_asked = read.keys.contains(&row.key) && !seen.contains_key(&row.key);
            let writes = self.by_key.get(&row.key).into_iter().flatten();
            let mut writes = writes.filter(|it| it.value == row.value);
            let taken = writes
                .clone()
                .rfind(|it| self.all[it.batch].outcome != OpType::Fail);
            match taken.filter(|_| is_asked) {
                Some(write) => seen.insert(row.key, write),
                None => return Ok(Some(self.unexpected(read, row, is_asked, writes.next()))),
            };
        }
        let mut finding = self.leave_out(read, &seen, &BTreeSet::new(), meter)?;
        if finding.is_some() && self.may_be_late {
            let late = self.written_late(read, &seen, meter)?;
            finding = self.leave_out(read, &seen, &late, meter)?;
        }
        let has_survived = |it: &usize| !self.all[*it].is_owed && self.is_acknowledged(*it);
        let survivors = Vec::from_iter(seen.values().map(|it| it.batch).filter(has_survived));
        self.survivors.extend(survivors);
        Ok(finding)
    }

    fn is_acknowledged(&self, batch: usize) -> bool {
        self.all[batch].outcome == OpType::Ok
    }

    /// The keys whose values can be those of a late batch. Each other write of that batch must be
    /// seen too, or be replaced by one that can have followed it.
    fn written_late(
        &self,
        read: &Read,
        seen: &BTreeMap<i64, &Write>,
        meter: &mut Meter<'_>,
    ) -> Result<BTreeSet<i64>, Exhausted> {
        let mut candidates = Vec::new();
        let mut torn = BTreeSet::new();
        let is_unknown = |it: &Write| self.all[it.batch].outcome == OpType::Info;
        for (&key, writes) in self.by_key.range(read.keys.clone()) {
            let wanted = seen.get(&key).map_or(&Value::Nil, |it| &it.value);
            let sources = writes
                .iter()
                .filter(|it| it.value == *wanted && self.all[it.batch].outcome != OpType::Fail);
            let last = sources
                .map(|it| if is_unknown(it) { usize::MAX } else { it.batch })
                .max();
            for write in writes.iter().filter(|it| is_unknown(it)) {
                meter.step(0)?;
                if write.value == *wanted {
                    candidates.push(Missed { key, write });
                } else if last < Some(write.batch) {
                    torn.insert(write.batch);
                }
            }
        }
        candidates.retain(|it| !torn.contains(&it.write.batch));
        Ok(candidates.iter().map(|it| it.key).collect())
    }

    /// The `late` keys need no explanation.
    fn leave_out(
        &self,
        read: &Read,
        seen: &BTreeMap<i64, &Write>,
        late: &BTreeSet<i64>,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Finding>, Exhausted> {
        let mut out = BTreeMap::<usize, Missed<'_>>::new();
        loop {
            let before = out.len();
            let keys = self.by_key.range(read.keys.clone());
            for (&key, writes) in keys.filter(|(key, _)| !late.contains(key)) {
                let wanted = seen.get(&key).map_or(&Value::Nil, |it| &it.value);
                let mut is_explained = wanted.is_nil();
                for write in writes.iter().rev() {
                    meter.step(0)?;
                    let batch = &self.all[write.batch];
                    if batch.outcome == OpType::Fail || out.contains_key(&write.batch) {
                        continue;
                    }
                    is_explained = write.value == *wanted;
                    if is_explained {
                        break;
                    }
                    let later = (write.batch..batch.exposed_until)
                        .filter(|it| batch.outcome == OpType::Ok && self.is_acknowledged(*it));
                    let gone = later.chain([write.batch]);
                    if gone
                        .clone()
                        .any(|it| self.all[it].is_owed && it < read.owed)
                    {
                        let partly = seen
                            .get(&key)
                            .and_then(|it| self.partial(read, key, it, &out));
                        return Ok(
                            partly.or_else(|| Some(self.lost(read, Missed { key, write }, wanted)))
                        );
                    }
                    out.extend(gone.map(|it| (it, Missed { key, write })));
                    is_explained = wanted.is_nil();
                }
                if !is_explained {
                    return Ok(self.partial(read, key, seen[&key], &out));
                }
            }
            if out.len() == before {
                return Ok(None);
            }
        }
    }

    fn unexpected(
        &self,
        read: &Read,
        row: &Row,
        is_asked: bool,
        failed: Option<&Write>,
    ) -> Finding {
        let Row { key, value } = row;
        let failed = failed.filter(|_| is_asked).map(|it| self.all[it.batch].at);
        let named = self.spelling.key(*key);
        let value = self.spelling.value(value);
        let summary = match failed {
            _ if !is_asked && !self.by_key.contains_key(key) => {
                "a scan returned a key that nobody had written".to_owned()
            }
            _ if !read.keys.contains(key) => {
                format!("a scan returned {named}, which is outside its range")
            }
            _ if !is_asked => format!("a scan returned {named} twice"),
            Some(_) => format!("{named} held {value}, although its batch had failed"),
            None => format!("{named} held {value}, which nobody had written to it"),
        };
        let anomaly = if failed.is_some() { "aborted-read" } else { "garbage-read" };
        let events = Vec::from_iter(failed.into_iter().chain([read.at]));
        Finding::new(anomaly, summary, &events, self.details(*key)).with_note(
            read.at.index,
            None,
            &format!("has {value} in {named}"),
        )
    }

    fn details(&self, key: i64) -> serde_json::Value {
        match self.spelling {
            Spelling::Numbers => json!({ "key": key }),
            Spelling::Text => json!({ "key": key, KEY_AS_TEXT: key_text(key) }),
        }
    }

    fn lost(&self, read: &Read, missed: Missed<'_>, found: &Value) -> Finding {
        let mut writes = self.by_key[&missed.key].iter();
        let older = writes
            .rfind(|it| it.value == *found && it.batch < missed.write.batch)
            .filter(|_| !found.is_nil());
        let found = if found.is_nil() {
            "nothing".to_owned()
        } else {
            format!("the older value {}", self.spelling.value(found))
        };
        let summary = format!(
            "{} was acknowledged, but a later read found {found}",
            missed.in_words(self.spelling)
        );
        let writes = older.into_iter().chain([missed.write]);
        let events = Vec::from_iter(writes.map(|it| self.all[it.batch].at).chain([read.at]));
        Finding::new("lost-write", summary, &events, self.details(missed.key))
            .resting_on((missed.write.batch < self.crashed).then_some(Basis::Flush))
            .with_note(
                read.at.index,
                None,
                &format!("lacks {}", missed.in_words(self.spelling)),
            )
    }

    /// The finding if the read has seen a write whose batch had to be left out.
    fn partial(
        &self,
        read: &Read,
        key: i64,
        write: &Write,
        out: &BTreeMap<usize, Missed<'_>>,
    ) -> Option<Finding> {
        let missed = out.get(&write.batch)?;
        let is_one_batch = missed.write.batch == write.batch;
        let summary = format!(
            "a read saw {}, but not {}, which was in {} batch",
            Missed { key, write }.in_words(self.spelling),
            missed.in_words(self.spelling),
            if is_one_batch { "the same" } else { "an earlier" }
        );
        let batches = BTreeSet::from([missed.write.batch, write.batch]);
        let events = Vec::from_iter(batches.iter().map(|it| self.all[*it].at).chain([read.at]));
        let anomaly = if is_one_batch { "fractured-reads" } else { "lost-write" };
        let finding = Finding::new(anomaly, summary, &events, self.details(missed.key));
        Some(finding.with_note(
            read.at.index,
            None,
            &format!("lacks {}", missed.in_words(self.spelling)),
        ))
    }
}

impl Missed<'_> {
    fn in_words(self, spelling: Spelling) -> String {
        let key = spelling.key(self.key);
        match &self.write.value {
            Value::Nil => format!("the delete of {key}"),
            value => format!("the write of {} to {key}", spelling.value(value)),
        }
    }
}
