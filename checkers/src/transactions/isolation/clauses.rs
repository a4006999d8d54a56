//! Learned clauses with two watched literals (Moskewicz et al., *Chaff*, DAC 2001).

/// A decision on which of two writers goes first, encoded as `2 * choice + one_first`. Each edge is
/// tagged with the literal that added it.
pub(crate) type Literal = u32;

pub(crate) fn literal(choice: u32, one_first: bool) -> Literal {
    choice * 2 + u32::from(one_first)
}

#[derive(Debug, Default)]
pub(crate) struct Clauses {
    literals: Vec<Literal>,
    /// Each clause's range in `literals`.
    ranges: Vec<[u32; 2]>,
    /// For each literal, the clauses to visit when it becomes false.
    watched: Vec<Vec<u32>>,
}

/// The status of a clause under the current assignment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClauseStatus {
    /// All other literals are false, so this literal must be true.
    Unit(u32, Literal),
    /// All literals are false.
    Conflict(u32),
}

impl Clauses {
    pub fn add_choice(&mut self) {
        self.watched.extend([Vec::new(), Vec::new()]);
    }

    pub fn bytes(&self) -> u64 {
        let per_clause = size_of::<[u32; 2]>() + 2 * size_of::<u32>();
        let watched = self.watched.len() * size_of::<Vec<u32>>();
        (self.literals.len() * size_of::<Literal>() + self.ranges.len() * per_clause + watched)
            as u64
    }

    /// Adds a clause of at least two literals; the first two are watched.
    pub fn add(&mut self, clause: &[Literal]) -> u32 {
        let number = self.ranges.len() as u32;
        let begin = self.literals.len() as u32;
        self.literals.extend_from_slice(clause);
        self.ranges.push([begin, self.literals.len() as u32]);
        for literal in &clause[..2] {
            self.watched[*literal as usize].push(number);
        }
        number
    }

    pub fn get(&self, clause: u32) -> &[Literal] {
        let [begin, end] = self.ranges[clause as usize];
        &self.literals[begin as usize..end as usize]
    }

    /// Call this when the literal `lost` becomes false. Visits the clauses that watch it, appends
    /// unit clauses to `units`, and returns the first conflicting clause.
    pub fn propagate_false(
        &mut self,
        lost: Literal,
        value: impl Fn(Literal) -> Option<bool>,
        units: &mut Vec<(u32, Literal)>,
    ) -> Option<u32> {
        let watching = std::mem::take(&mut self.watched[lost as usize]);
        let mut kept = Vec::with_capacity(watching.len());
        let mut conflict = None;
        for (at, clause) in watching.iter().copied().enumerate() {
            match self.visit(clause, lost, &value) {
                None => kept.push(clause),
                Some(Moved::Away) => {}
                Some(Moved::Says(ClauseStatus::Unit(clause, literal))) => {
                    kept.push(clause);
                    units.push((clause, literal));
                }
                Some(Moved::Says(ClauseStatus::Conflict(clause))) => {
                    kept.extend_from_slice(&watching[at..]);
                    conflict = Some(clause);
                    break;
                }
            }
        }
        self.watched[lost as usize] = kept;
        conflict
    }

    /// Tries to watch another literal instead of `lost`. Returns `None` if the clause is satisfied.
    fn visit(
        &mut self,
        clause: u32,
        lost: Literal,
        value: impl Fn(Literal) -> Option<bool>,
    ) -> Option<Moved> {
        let [begin, end] = self.ranges[clause as usize];
        let literals = &mut self.literals[begin as usize..end as usize];
        if literals[0] == lost {
            literals.swap(0, 1);
        }
        let first = literals[0];
        if value(first) == Some(true) {
            return None;
        }
        let other = (2..literals.len()).find(|at| value(literals[*at]) != Some(false));
        if let Some(other) = other {
            literals.swap(1, other);
            let watched = literals[1];
            self.watched[watched as usize].push(clause);
            return Some(Moved::Away);
        }
        Some(Moved::Says(match value(first) {
            None => ClauseStatus::Unit(clause, first),
            Some(_) => ClauseStatus::Conflict(clause),
        }))
    }
}

/// The result of trying to replace a clause's watched literal with another literal.
enum Moved {
    Away,
    Says(ClauseStatus),
}
