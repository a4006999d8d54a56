//! The commands on strings, for the workload `key-value`.

use std::collections::BTreeSet;

use faultbench_workloads::Outcome;
use faultbench_workloads::key_value::KeyValueCall;

use super::wire::{Reply, Wire, WireError, Word};
use crate::targets::outcomes::declined;

/// An atomic compare-and-set. It uses a script, as the Redis documentation for `SET` advises.
const CAS: &str = "if redis.call('get', KEYS[1]) == ARGV[1] then \
                   redis.call('set', KEYS[1], ARGV[2]) return 1 else return 0 end";

/// How many keys the server should look at for each `SCAN`.
const KEYS_PER_PAGE: u32 = 1000;

/// Every key in the store begins with `prefix`.
pub async fn make(
    redis: &mut Wire,
    prefix: &str,
    call: &KeyValueCall,
) -> Result<Outcome, WireError> {
    let name = |key: &str| format!("{prefix}{key}");
    let reply = match call {
        KeyValueCall::Read { key } => {
            let value = redis.ask(&[&"GET", &name(key)]).await?;
            return found(call, [key].into_iter(), &[value]);
        }
        KeyValueCall::Scan { from, to } => {
            let keys = keys_between(redis, &name(from), &name(to)).await?;
            return found(call, keys.iter(), &values_of(redis, &keys).await?);
        }
        KeyValueCall::Cas { key, old, new } => {
            return compare_and_set(redis, &name(key), &old.text(), &new.text()).await;
        }
        KeyValueCall::Delete { key } => redis.ask(&[&"DEL", &name(key)]).await?,
        KeyValueCall::Write { key, value } => {
            redis.ask(&[&"SET", &name(key), &value.text()]).await?
        }
        KeyValueCall::PutIfAbsent { key, value } => {
            redis
                .ask(&[&"SET", &name(key), &value.text(), &"NX"])
                .await?
        }
        KeyValueCall::PutWithTtl { key, value, ttl_s } => {
            redis
                .ask(&[&"SET", &name(key), &value.text(), &"EX", ttl_s])
                .await?
        }
    };
    Ok(match (call, reply) {
        (KeyValueCall::PutIfAbsent { .. }, Reply::Nil) => declined("the key is present"),
        _ => Outcome::Ok(None),
    })
}

pub async fn compare_and_set(
    redis: &mut Wire,
    key: &str,
    old: Word<'_>,
    new: Word<'_>,
) -> Result<Outcome, WireError> {
    let is_set = redis.ask(&[&"EVAL", &CAS, &1, &key, old, new]).await?;
    Ok(match is_set.int()? {
        Some(1) => Outcome::Ok(None),
        _ => declined(faultbench_checkers::expiring::COMPARISON_FAILED),
    })
}

/// `SCAN` returns each key that is present all the while, perhaps more than once. The operation's
/// timeout ends a cursor that never comes to an end.
async fn keys_between(
    redis: &mut Wire,
    from: &str,
    to: &str,
) -> Result<BTreeSet<String>, WireError> {
    let pairs = from.chars().zip(to.chars());
    let shared = pairs.take_while(|(one, other)| one == other && !r"*?[\".contains(*one));
    let pattern = String::from_iter(shared.map(|(one, _)| one).chain(['*']));
    let (mut cursor, mut keys) = ("0".to_owned(), BTreeSet::new());
    loop {
        let page = redis
            .ask(&[
                &"SCAN",
                &cursor,
                &"MATCH",
                &pattern,
                &"COUNT",
                &KEYS_PER_PAGE,
            ])
            .await?
            .list()?;
        let [Reply::Text(next), Reply::List(found)] = &page[..] else {
            return Err(Reply::List(page).instead_of("a cursor and a list of keys"));
        };
        for key in found {
            let key = key.text().ok_or_else(|| key.instead_of("a key"))?;
            keys.extend((from..to).contains(&key).then(|| key.to_owned()));
        }
        if next == "0" {
            return Ok(keys);
        }
        cursor.clone_from(next);
    }
}

async fn values_of(redis: &mut Wire, keys: &BTreeSet<String>) -> Result<Vec<Reply>, WireError> {
    if keys.is_empty() {
        return Ok(Vec::new());
    }
    let mut words: Vec<Word<'_>> = vec![&"MGET"];
    words.extend(keys.iter().map(|key| key as Word<'_>));
    match redis.ask(&words).await? {
        Reply::List(values) if values.len() == keys.len() => Ok(values),
        other => Err(other.instead_of("one value for each key")),
    }
}

fn found<'a>(
    call: &KeyValueCall,
    keys: impl Iterator<Item = &'a String>,
    values: &'a [Reply],
) -> Result<Outcome, WireError> {
    let mut rows = Vec::new();
    for (key, value) in keys.zip(values).filter(|(_, value)| **value != Reply::Nil) {
        rows.push((
            &**key,
            value.text().ok_or_else(|| value.instead_of("a string"))?,
        ));
    }
    Ok(Outcome::Ok(Some(call.found(rows.into_iter()))))
}
