//! Separate totals of increments and decrements.

use std::ops::{Add, Neg, Sub};

/// The sum of the positive amounts and the sum of the negative amounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Sums {
    pub plus: i128,
    pub minus: i128,
}

impl Sums {
    pub fn of(amount: i64) -> Sums {
        let amount = i128::from(amount);
        Sums {
            plus: amount.max(0),
            minus: amount.min(0),
        }
    }

    pub fn net(self) -> i128 {
        self.plus + self.minus
    }

    /// Returns 1 if there are no decrements, -1 if there are only decrements, and 0 otherwise.
    pub fn direction(self) -> i128 {
        match (self.plus, self.minus) {
            (_, 0) => 1,
            (0, _) => -1,
            _ => 0,
        }
    }
}

impl Add for Sums {
    type Output = Sums;

    fn add(self, other: Sums) -> Sums {
        Sums {
            plus: self.plus + other.plus,
            minus: self.minus + other.minus,
        }
    }
}

impl Neg for Sums {
    type Output = Sums;

    fn neg(self) -> Sums {
        Sums {
            plus: -self.plus,
            minus: -self.minus,
        }
    }
}

impl Sub for Sums {
    type Output = Sums;

    fn sub(self, other: Sums) -> Sums {
        self + -other
    }
}
