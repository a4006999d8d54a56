//! A list of lists stored in one vector (compressed sparse rows).

use std::ops::Range;

#[derive(Debug, Clone)]
pub(crate) struct Rows<T = u32> {
    items: Vec<T>,
    /// The offset of each row, followed by the end of the last row.
    begins: Vec<u32>,
}

impl<T> Default for Rows<T> {
    fn default() -> Rows<T> {
        Rows {
            items: Vec::new(),
            begins: vec![0],
        }
    }
}

impl<T: Copy + Default> Rows<T> {
    /// Groups `(row, item)` pairs by row, preserving their order. Each row must be in `0..rows`.
    pub fn new(rows: usize, items: impl Iterator<Item = (u32, T)> + Clone) -> Rows<T> {
        // `begins[row + 1]` is the row's write cursor. It ends up at the start of the next row.
        let mut begins = vec![0u32; rows + 2];
        for (row, _) in items.clone() {
            begins[row as usize + 2] += 1;
        }
        for row in 2..begins.len() {
            begins[row] += begins[row - 1];
        }
        let mut sorted = vec![T::default(); begins[rows + 1] as usize];
        for (row, item) in items {
            let next = &mut begins[row as usize + 1];
            sorted[*next as usize] = item;
            *next += 1;
        }
        begins.pop();
        Rows {
            items: sorted,
            begins,
        }
    }
}

impl<T> Rows<T> {
    pub fn reserve(&mut self, items: usize) {
        self.items.reserve_exact(items);
    }

    pub fn add(&mut self, item: T) {
        self.items.push(item);
    }

    /// The items added since the last call to `end_row`.
    pub fn open_row(&mut self) -> &mut [T] {
        let begin = self.begins[self.len()] as usize;
        &mut self.items[begin..]
    }

    pub fn end_row(&mut self) {
        self.begins.push(self.items.len() as u32);
    }

    pub fn len(&self) -> usize {
        self.begins.len() - 1
    }

    pub fn all(&self) -> &[T] {
        &self.items
    }

    /// The row's index range in `all()`.
    #[inline]
    pub fn range(&self, row: u32) -> Range<usize> {
        self.begins[row as usize] as usize..self.begins[row as usize + 1] as usize
    }

    /// The row that contains `all()[place]`.
    pub fn row_of(&self, place: u32) -> u32 {
        self.begins.partition_point(|begin| *begin <= place) as u32 - 1
    }

    #[inline]
    pub fn of(&self, row: u32) -> &[T] {
        &self.items[self.range(row)]
    }

    pub fn of_mut(&mut self, row: u32) -> &mut [T] {
        let range = self.range(row);
        &mut self.items[range]
    }

    /// Returns the items and the row offsets, including the end of the last row.
    pub fn into_parts(self) -> (Vec<T>, Vec<u32>) {
        (self.items, self.begins)
    }

    pub fn iter(&self) -> impl Iterator<Item = &[T]> + Clone {
        (0..self.len() as u32).map(|row| self.of(row))
    }

    pub fn bytes(&self) -> u64 {
        (self.items.len() * size_of::<T>() + self.begins.len() * size_of::<u32>()) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_preserve_item_order() {
        let items = [(2, 'a'), (0, 'b'), (2, 'c')].into_iter();
        let mut rows = Rows::new(4, items);
        ['d', 'f'].into_iter().for_each(|item| rows.add(item));
        rows.open_row()[1] = 'e';
        rows.end_row();
        let all: Vec<&[char]> = rows.iter().collect();
        assert_eq!(all, [&['b'][..], &[], &['a', 'c'], &[], &['d', 'e']]);
        assert_eq!(rows.range(2), 1..3);
    }
}
