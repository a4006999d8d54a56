//! Last-in-first-out stacks.

mod peeling;
mod ranks;

use crate::check::budget::{Exhausted, Meter};
use crate::linearizable::models::container::{Discipline, Element, Items, ListModel, ListOrder};
use crate::linearizable::models::queue;
use crate::linearizable::vocabulary::{Contradiction, Piece, UNEXPLAINED};

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Stack;

impl ListOrder for Stack {
    fn place(held: &[Element], _element: Element) -> usize {
        held.len()
    }

    fn next(held: &[Element]) -> usize {
        held.len() - 1
    }
}

impl Discipline for Stack {
    type Model = ListModel<Stack>;
    const OBJECT: &'static str = "stack";
    const FUNCTIONS: &'static [&'static str] = &["push", "pop"];

    const METHOD: &'static str = "bottom-first";

    fn decide(
        items: &Items<'_>,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Contradiction>, Exhausted> {
        Ok(match peeling::without_bottom(items, meter)? {
            Some(chain) => Some(explain(items, &chain)),
            None => queue::empty(items),
        })
    }
}

/// Maximum number of operations listed in a message.
const NAMED_MAX: usize = 6;

/// Explains why no element of `chain` can be at the bottom of the stack.
fn explain(items: &Items<'_>, chain: &[u32]) -> Contradiction {
    let chain: Vec<_> = chain.iter().map(|i| &items.items[*i as usize]).collect();
    let ops = chain.iter().flat_map(|item| [Some(item.put), item.take]);
    let mut story: Vec<u32> = ops.flatten().collect();
    // Blame the first element pushed: it was popped while another element was above it.
    let about = chain[0].take.unwrap_or(chain[0].put);
    story.retain(|op| *op != about);
    let mut reason = vec![Piece::text("a newer element was still on the stack; see ")];
    if chain.len() > 2 {
        reason = vec![Piece::text(
            "several elements overlapped on the stack, but none of them was both pushed first \
             and popped last; see ",
        )];
    }
    for (i, op) in story.iter().take(NAMED_MAX).enumerate() {
        reason.push(Piece::text(if i == 0 { "the " } else { ", the " }));
        reason.push(Piece::Operation(*op));
    }
    Contradiction {
        about,
        story: [&[about], &story[..]].concat(),
        fault: UNEXPLAINED,
        reason,
    }
}
