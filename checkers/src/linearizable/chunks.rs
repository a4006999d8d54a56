//! A list that grows without moving its items. A vector of a million calls would touch twice their
//! memory as it doubles.

use std::ops::{Index, IndexMut};

const CHUNK_ITEMS: usize = 1 << 14;

pub(crate) struct Chunks<T> {
    chunks: Vec<Vec<T>>,
    len: usize,
}

impl<T> Default for Chunks<T> {
    fn default() -> Chunks<T> {
        // The first chunk grows as any vector does, so a short list stays small.
        Chunks {
            chunks: vec![Vec::new()],
            len: 0,
        }
    }
}

impl<T> Chunks<T> {
    pub fn len(&self) -> usize {
        self.len
    }

    #[inline(always)]
    pub fn push(&mut self, item: T) {
        let chunk = self.len / CHUNK_ITEMS;
        if chunk == self.chunks.len() {
            self.chunks.push(Vec::with_capacity(CHUNK_ITEMS));
        }
        self.chunks[chunk].push(item);
        self.len += 1;
    }

    #[inline(always)]
    pub fn truncate(&mut self, len: usize) {
        while self.len > len {
            self.len -= 1;
            self.chunks[self.len / CHUNK_ITEMS].pop();
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &T> + Clone {
        self.chunks.iter().flatten()
    }
}

impl<T> Index<usize> for Chunks<T> {
    type Output = T;

    #[inline(always)]
    fn index(&self, at: usize) -> &T {
        &self.chunks[at / CHUNK_ITEMS][at % CHUNK_ITEMS]
    }
}

impl<T> IndexMut<usize> for Chunks<T> {
    #[inline(always)]
    fn index_mut(&mut self, at: usize) -> &mut T {
        &mut self.chunks[at / CHUNK_ITEMS][at % CHUNK_ITEMS]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_can_shrink_and_grow_across_chunks() {
        let mut list = Chunks::default();
        (0..CHUNK_ITEMS + 2).for_each(|item| list.push(item));
        list.truncate(CHUNK_ITEMS - 1);
        (CHUNK_ITEMS - 1..=2 * CHUNK_ITEMS).for_each(|item| list.push(item));
        assert!(list.iter().copied().eq(0..=2 * CHUNK_ITEMS));
        assert!((0..list.len()).all(|at| list[at] == at));
    }
}
