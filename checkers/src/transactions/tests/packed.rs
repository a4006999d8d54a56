//! Packed and unpacked transactions give identical reports.

use std::io::Cursor;

use super::*;
use crate::formats::{ReadOptions, edn, json_lines, open};
use crate::registry::model_named;

/// Parses a serialized history and checks it.
fn reread(text: &[u8], vocabulary: Vocabulary, packs: bool) -> (serde_json::Value, usize) {
    let input = Box::new(Cursor::new(text.to_vec()));
    let mut reader = open(input, "history", ReadOptions::default()).expect("a history");
    let model = model_named(vocabulary.model()).expect("a registered model");
    let mut checker = model.checker(&Params::default());
    if packs {
        reader.pack_transactions();
    }
    let (mut op, mut packed) = (Op::default(), 0);
    while reader.next_into(&mut op).expect("a readable history") {
        packed += usize::from(matches!(op.value, Value::Packed(_)));
        checker.push(&op).expect("a transaction");
    }
    let report = checker.finish(&Budget::unlimited());
    let report = serde_json::to_value(report).expect("a report is JSON");
    (report, packed)
}

proptest! {
    #[test]
    fn packing_does_not_change_the_report(
        shape in prop_oneof![small(Vocabulary::Lists), small(Vocabulary::Registers)],
    ) {
        let recording = simulate(shape);
        for write in [edn::write, json_lines::write] {
            let mut text = Vec::new();
            recording.ops.iter().for_each(|op| write(op, &mut text));
            let (plain, none) = reread(&text, shape.vocabulary, false);
            let (same, all) = reread(&text, shape.vocabulary, true);
            prop_assert_eq!(plain, same);
            let holds_any = |op: &&Op| op.value.as_items().is_some_and(|mops| !mops.is_empty());
            let packable = recording.ops.iter().filter(holds_any).count();
            prop_assert_eq!((none, all), (0, packable));
        }
    }
}

/// Invalid micro-operations give the same error, packed or not.
#[test]
fn packing_does_not_change_errors() {
    for (vocabulary, value) in [
        (Vocabulary::Lists, "[[:r 1 nil] [:w 1 2]]"),
        (Vocabulary::Lists, "[[:append 1 nil]]"),
        (Vocabulary::Lists, "[[:r 1 2]]"),
        (Vocabulary::Registers, "[[:append 1 2]]"),
        (Vocabulary::Registers, "[[:w 1 nil]]"),
    ] {
        let text = format!(
            "{{:type :invoke, :process 0, :value [[:r 1 nil]]}}
            {{:type :ok, :process 0, :value {value}}}"
        );
        let refused = |packs: bool| {
            let input = Box::new(Cursor::new(text.clone().into_bytes()));
            let mut reader = open(input, "history", ReadOptions::default()).expect("a history");
            if packs {
                reader.pack_transactions();
            }
            let model = model_named(vocabulary.model()).expect("a registered model");
            let mut checker = model.checker(&Params::default());
            reader
                .map(|op| checker.push(&op.expect("a readable history")))
                .filter_map(Result::err)
                .map(|e| e.to_string())
                .collect::<Vec<_>>()
        };
        assert_eq!(refused(true), refused(false), "{value}");
        assert_eq!(refused(true).len(), 1, "{value}");
    }
}
