//! Stores the lists read from one key as prefixes of shared [`Branch`]es.
//!
//! Lists that arrive as text are compared as text, which is much cheaper than parsing. Only new
//! elements are parsed.

use crate::history::value::numbers;
use crate::transactions::branches::{BRANCHES_TRIED_MAX, Branch, BranchRef, Branches, Stored};
use crate::transactions::codes::{Code, Codes, NIL};
use crate::transactions::part::ValueRef;

/// The longest list of a branch. Every other list in the branch is a prefix of it.
#[derive(Debug, Default)]
pub(crate) struct Prefixes {
    elements: Vec<Code>,
    /// The elements as space-separated decimals, if they are natural numbers. Built lazily.
    digits: Vec<u8>,
}

impl Branch for Prefixes {
    #[inline]
    fn elements(&self) -> &[Code] {
        &self.elements
    }

    /// A list fits if it is a prefix or an extension of this branch.
    fn fit(&mut self, elements: &[Code]) -> bool {
        let known = self.elements.len();
        if elements.len() > known && elements.starts_with(&self.elements) {
            self.elements.extend_from_slice(&elements[known..]);
            self.digits.clear();
            return true;
        }
        self.elements.starts_with(elements)
    }

    #[inline]
    fn store(lists: &mut Branches<Prefixes>, list: ValueRef, codes: &mut Codes) -> Option<Stored> {
        let stored = match list {
            ValueRef::Digits(digits) => lists.store_digits(digits, codes),
            list => lists.store_elements(&codes.elements(list)),
        };
        stored.map(|stored| Stored::Collection(stored, None))
    }

    fn brackets(_elements: &mut [Code]) -> [&'static str; 2] {
        ["[", "]"]
    }
}

impl Branches<Prefixes> {
    fn store_digits(&mut self, digits: &[u8], codes: &mut Codes) -> Option<BranchRef> {
        let tried = self.branches.iter_mut().take(BRANCHES_TRIED_MAX);
        for (number, branch) in (0..).zip(tried) {
            if !branch.ensure_digits() {
                // This branch has no text form, so compare codes instead.
                return self.store_elements(&codes.elements(ValueRef::Digits(digits)));
            }
            if let Some(length) = branch.store_digits(digits, codes) {
                return Some(BranchRef {
                    branch: number,
                    length,
                });
            }
        }
        let mut branch = Prefixes::default();
        branch.extend(digits, codes);
        self.add(branch)
    }
}

impl Prefixes {
    /// Fills `digits` if needed. Returns false if some element is not a small integer.
    #[inline]
    fn ensure_digits(&mut self) -> bool {
        self.elements.is_empty() || !self.digits.is_empty() || self.format_digits()
    }

    #[cold]
    fn format_digits(&mut self) -> bool {
        if self.elements.iter().any(|element| *element >= NIL) {
            return false;
        }
        for element in &self.elements {
            if !self.digits.is_empty() {
                self.digits.push(b' ');
            }
            self.digits
                .extend_from_slice(element.to_string().as_bytes());
        }
        true
    }

    /// Stores a prefix or an extension of this branch and returns its length.
    #[inline]
    fn store_digits(&mut self, digits: &[u8], codes: &mut Codes) -> Option<u32> {
        let both = self.digits.len().min(digits.len());
        if self.digits[..both] != digits[..both] {
            return None;
        }
        if both == 0 || both == self.digits.len() && both == digits.len() {
            self.extend(&digits[both..], codes);
            return Some(if digits.is_empty() { 0 } else { self.length() });
        }
        // The shorter text must end at a number boundary: "1" is not a list prefix of "12".
        if both == digits.len() {
            let blanks = memchr::memchr_iter(b' ', digits).count() as u32;
            return (self.digits[both] == b' ').then_some(blanks + 1);
        }
        if digits[both] != b' ' {
            return None;
        }
        self.extend(&digits[both..], codes);
        Some(self.length())
    }

    fn extend(&mut self, digits: &[u8], codes: &mut Codes) {
        self.digits.extend_from_slice(digits);
        self.elements
            .extend(numbers(digits).map(|n| codes.number(n)));
    }

    fn length(&self) -> u32 {
        self.elements.len() as u32
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Value;
    use crate::transactions::Results;

    /// Generates lists that often share a prefix. Includes textual near misses such as 1 and 12.
    fn lists() -> impl Strategy<Value = Vec<(bool, Vec<Value>)>> {
        let element = prop_oneof![
            30 => proptest::sample::select(vec![1, 12, 123, 2, 20]).prop_map(Value::Int),
            1 => Just(Value::Int(i64::MAX)),
            1 => Just(Value::BigNumber("99999999999999999999".into())),
        ];
        let whole = prop::collection::vec(element, 0..6);
        let list = (
            any::<bool>(),
            prop::sample::select(vec![0, 1, 2, 9]),
            0usize..6,
        );
        (
            prop::collection::vec(whole, 1..4),
            prop::collection::vec(list, 0..30),
        )
            .prop_map(|(wholes, lists)| {
                let list = |(digits, whole, length): (bool, usize, usize)| {
                    let whole = &wholes[whole % wholes.len()];
                    (digits, whole[..length.min(whole.len())].to_vec())
                };
                lists.into_iter().map(list).collect()
            })
    }

    proptest! {
        #[test]
        fn lists_round_trip_from_text_and_values(lists in lists()) {
            let mut codes = Codes::default();
            let mut mixed = Branches::<Prefixes>::default();
            let mut plain = Branches::<Prefixes>::default();
            for (as_digits, items) in &lists {
                let text: Vec<String> = items
                    .iter()
                    .map(|item| item.to_string().trim_end_matches('N').to_owned())
                    .collect();
                let text = text.join(" ");
                let given = if *as_digits {
                    ValueRef::Digits(text.as_bytes())
                } else {
                    ValueRef::Items(items)
                };
                let Some(Stored::Collection(found, None)) = mixed.store(given, &mut codes) else {
                    return Err(TestCaseError::fail("expected a collection"));
                };
                let expected: Vec<Code> = items.iter().map(|item| codes.code(item)).collect();
                prop_assert_eq!(mixed.elements(found), expected.as_slice());
                let plainly = plain.store(ValueRef::Items(items), &mut codes);
                let is_same =
                    matches!(plainly, Some(Stored::Collection(plainly, None)) if plainly == found);
                prop_assert!(is_same);
            }
        }
    }
}
