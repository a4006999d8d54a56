//! Deduplicates the collections returned by the reads of one key.
//!
//! In a correct store, each read is contained in all later reads. All reads can therefore share one
//! sequence of elements, called a *branch*, and each read is stored as the length of a prefix. A
//! read that fits no branch starts a new one.

use super::Results;
use super::codes::{Code, Codes};
use super::part::ValueRef;

/// How many branches to try before starting a new branch. Affects memory use but not the verdict.
pub(crate) const BRANCHES_TRIED_MAX: usize = 8;

/// Maximum number of branches per key. Only a faulty store needs more than one.
const BRANCHES_MAX: usize = u16::MAX as usize;

/// The first `length` elements of a branch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct BranchRef {
    pub branch: u16,
    pub length: u32,
}

/// A handle to a read result.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Stored {
    Value(Code),
    /// A collection. If a set read returned a duplicate, the second field holds that element.
    Collection(BranchRef, Option<Code>),
}

/// Scalar results need no storage.
impl Results for () {
    #[inline]
    fn store(&mut self, result: ValueRef, codes: &mut Codes) -> Option<Stored> {
        Some(Stored::Value(codes.given(result)))
    }

    fn elements(&self, _stored: BranchRef) -> &[Code] {
        &[]
    }

    fn all(&self) -> impl Iterator<Item = Code> {
        std::iter::empty()
    }

    fn brackets(_elements: &mut [Code]) -> [&'static str; 2] {
        [""; 2]
    }
}

/// A chain of collections, each contained in the next.
pub(crate) trait Branch: Default + Send {
    fn elements(&self) -> &[Code];

    /// Tries to store `elements` as a prefix of this branch. Returns whether they fit.
    fn fit(&mut self, elements: &[Code]) -> bool;

    fn store(branches: &mut Branches<Self>, result: ValueRef, codes: &mut Codes) -> Option<Stored>;

    fn brackets(elements: &mut [Code]) -> [&'static str; 2];
}

#[derive(Debug, Default)]
pub(crate) struct Branches<B> {
    pub branches: Vec<B>,
}

impl<B: Branch> Branches<B> {
    /// Stores a collection. Returns `None` if there are too many branches.
    pub fn store_elements(&mut self, elements: &[Code]) -> Option<BranchRef> {
        let length = elements.len() as u32;
        let mut tried = self.branches.iter_mut().take(BRANCHES_TRIED_MAX);
        if let Some(number) = tried.position(|branch| branch.fit(elements)) {
            let branch = number as u16;
            return Some(BranchRef { branch, length });
        }
        let mut branch = B::default();
        branch.fit(elements);
        self.add(branch)
    }

    pub fn add(&mut self, branch: B) -> Option<BranchRef> {
        if self.branches.len() == BRANCHES_MAX {
            return None;
        }
        let length = branch.elements().len() as u32;
        self.branches.push(branch);
        Some(BranchRef {
            branch: self.branches.len() as u16 - 1,
            length,
        })
    }

    pub fn len(&self) -> usize {
        self.branches.len()
    }

    pub fn branch(&self, number: usize) -> &[Code] {
        self.branches.get(number).map_or(&[], B::elements)
    }

    /// The index of the longest branch. In a tie, returns the lowest index.
    pub fn longest(&self) -> usize {
        (0..self.branches.len())
            .rev()
            .max_by_key(|branch| self.branches[*branch].elements().len())
            .unwrap_or(0)
    }
}

impl<B: Branch> Results for Branches<B> {
    #[inline]
    fn store(&mut self, result: ValueRef, codes: &mut Codes) -> Option<Stored> {
        B::store(self, result, codes)
    }

    #[inline]
    fn elements(&self, stored: BranchRef) -> &[Code] {
        match self.branches.get(stored.branch as usize) {
            Some(branch) => &branch.elements()[..stored.length as usize],
            None => &[],
        }
    }

    fn all(&self) -> impl Iterator<Item = Code> {
        self.branches.iter().flat_map(|b| b.elements()).copied()
    }

    fn brackets(elements: &mut [Code]) -> [&'static str; 2] {
        B::brackets(elements)
    }
}
