//! Tests that the serial-order fast path and the dependency graph agree on strict serializability.

use super::*;

fn is_found(recording: &Recording) -> bool {
    let transactions = taken(recording, &Params::default());
    let look = Register::SERIAL_ORDER.expect("registers have a serial-order search");
    look(&transactions.history, &mut Budget::unlimited().meter()).is_some()
}

/// The verdict without the fast path.
fn by_dependencies(recording: &Recording) -> Validity {
    let transactions = taken(recording, &Params::default());
    let meter = &mut Budget::unlimited().meter();
    let inference = infer(&transactions.history, transactions.params.assume, meter);
    let evidence = Evidence::gather(inference, &[StrictSerializable], meter);
    evidence.report_as("", "").validity
}

fn agree(recording: &Recording) -> Result<(), TestCaseError> {
    let found = by_dependencies(recording);
    let said = judged(recording, Vocabulary::Registers, StrictSerializable);
    prop_assert_eq!(said.validity, found, "{}", recording);
    // If nothing succeeded, an order exists trivially.
    if found != Validity::Unknown {
        let expected = found == Validity::Valid;
        prop_assert_eq!(is_found(recording), expected, "{}", recording);
    }
    Ok(())
}

proptest! {
    #[test]
    fn orders_of_arbitrary_reads(
        size in (1u64..=7, 1u64..=5, 1u64..=3, 1u64..=4),
        seed: u64,
    ) {
        let (txns, processes, keys, mops_max) = size;
        let size = Size { txns, processes, keys, mops_max };
        agree(&arbitrary(size, Vocabulary::Registers, seed))?;
    }

    #[test]
    fn orders_of_stores(shape in small(Vocabulary::Registers), txns in 1usize..=60) {
        agree(&simulate(Shape { txns, ..shape }))?;
    }
}
