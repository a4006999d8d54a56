//! Tests that equivalent list and register histories get consistent verdicts.

use std::collections::HashMap;

use super::serial_orders::txns;
use super::*;
use crate::consistency::weaker_or_equal;

/// Converts lists to registers by keeping the last element of each list.
fn registers(recording: &Recording) -> Recording {
    let mop = |mop: &Value| {
        let parts = mop.as_items().expect("a micro-operation");
        let (f, value) = match parts[0].as_name() {
            Some("append") => ("w", parts[2].clone()),
            _ => {
                let last = parts[2].as_items().and_then(|seen| seen.last().cloned());
                ("r", last.unwrap_or(Value::Nil))
            }
        };
        Value::List(vec![Value::keyword(f), parts[1].clone(), value])
    };
    let mut registers = Recording::default();
    registers.ops.clone_from(&recording.ops);
    for op in &mut registers.ops {
        let mops = op.value.as_items().expect("micro-operations").iter();
        op.value = Value::List(mops.map(mop).collect());
    }
    registers
}

/// Whether every append directly extends the list that its transaction read.
fn reads_reveal_order(recording: &Recording) -> bool {
    let all = txns(recording);
    let mut longest: HashMap<i64, Vec<i64>> = HashMap::new();
    let items = |seen: &Value| -> Vec<i64> {
        let items = seen.as_items().unwrap_or_default().iter();
        items.filter_map(Value::as_int).collect()
    };
    for (key, mop) in all.iter().flat_map(|txn| &txn.mops) {
        if let Err(Some(seen)) = mop {
            let known = longest.entry(*key).or_default();
            if known.len() < items(seen).len() {
                *known = items(seen);
            }
        }
    }
    all.iter().all(|txn| {
        let mut found: HashMap<i64, Vec<i64>> = HashMap::new();
        txn.mops.iter().all(|(key, mop)| match mop {
            Err(seen) => {
                found.insert(*key, seen.as_ref().map(items).unwrap_or_default());
                true
            }
            Ok(element) => found.get_mut(key).is_some_and(|found| {
                found.push(*element);
                let order = longest.get(key).map_or(&[][..], Vec::as_slice);
                order.starts_with(found) || !order.contains(element) && found.len() > order.len()
            }),
        })
    })
}

/// Converting lists to registers only hides information, so a valid history must stay valid. If
/// reads reveal the order, an invalid history must also stay invalid, except for internal anomalies
/// and levels weaker than read-committed.
fn as_on_registers(recording: &Recording) -> Result<(), TestCaseError> {
    let registers = registers(recording);
    let is_revealed = reads_reveal_order(recording);
    for claim in implications::all() {
        let of_list = judged(recording, Vocabulary::Lists, claim);
        let of_register = judged(&registers, Vocabulary::Registers, claim);
        let shown = of_list.figures["anomalies"].to_string();
        let is_internal = ["internal", "non-repeatable-read"]
            .iter()
            .any(|name| shown.contains(name));
        let pair = (of_list.validity, of_register.validity);
        let is_right = match pair {
            (Validity::Valid, Validity::Invalid) => false,
            (Validity::Invalid, Validity::Valid) => {
                let allows_all_reads = weaker_or_equal(StrongReadUncommitted).contains(claim);
                !is_revealed || is_internal || allows_all_reads
            }
            _ => true,
        };
        prop_assert!(is_right, "{claim:?} {pair:?} {shown} {recording}");
    }
    Ok(())
}

proptest! {
    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn valid_lists_stay_valid_as_registers(
        size in (1u64..=7, 1u64..=4, 1u64..=3, 1u64..=4),
        seed: u64,
        shape in small(Vocabulary::Lists),
    ) {
        let (txns, processes, keys, mops_max) = size;
        let size = Size { txns, processes, keys, mops_max };
        as_on_registers(&arbitrary(size, Vocabulary::Lists, seed))?;
        as_on_registers(&simulate(shape))?;
    }
}

/// The generator produces histories in which reads reveal the version order.
#[test]
fn some_histories_reveal_their_version_order() {
    let size = Size {
        txns: 3,
        processes: 3,
        keys: 1,
        mops_max: 2,
    };
    let recordings = (0..400).map(|seed| arbitrary(size, Vocabulary::Lists, seed));
    let revealing = recordings.filter(|recording| {
        let writes = txns(recording).into_iter().flat_map(|txn| txn.mops);
        reads_reveal_order(recording) && writes.filter(|(_, mop)| mop.is_ok()).count() > 1
    });
    let revealing = revealing.count();
    assert!(revealing > 10, "{revealing}");
}
