//! Checks that each list is linearizable. Once a transaction completes, every transaction that
//! starts later must see a list that is at least as long.

use serde_json::json;

use super::List;
use crate::consistency::Anomaly;
use crate::transactions::codes::Code;
use crate::transactions::history::{Mop, MopKind, NEVER, TxnId};
use crate::transactions::inference::{Case, Inference, by_txn};

/// The lengths of a list during one transaction.
#[derive(Debug, Clone, Copy)]
struct ListLengths {
    txn: TxnId,
    begin: u32,
    end: u32,
    /// The length at the first access.
    first: u32,
    /// The length after the last access.
    last: u32,
}

impl List {
    /// Reports the first transaction that read a stale list. A list is stale if a transaction that
    /// completed before the reader started had seen or written a longer list.
    pub(super) fn check_real_time(
        &self,
        key: u32,
        mops: &[u32],
        order: &[Code],
        inference: &mut Inference<List>,
    ) {
        let history = inference.history;
        let touches = by_txn(history, mops).filter_map(|own| self.touch(own, order, inference));
        let mut begun: Vec<ListLengths> = touches.collect();
        let mut ended = begun.clone();
        begun.sort_unstable_by_key(|touch| touch.begin);
        ended.sort_unstable_by_key(|touch| touch.end);
        let mut ended = ended.into_iter().peekable();
        let mut most: Option<ListLengths> = None;
        for touch in begun {
            while let Some(before) = ended.next_if(|before| before.end < touch.begin) {
                if most.is_none_or(|most| most.last < before.last) {
                    most = Some(before);
                }
            }
            let Some(before) = most.filter(|before| before.last > touch.first) else {
                continue;
            };
            inference.cases.add(Anomaly::CyclicVersions, || {
                let found = history.elements_text(&order[..touch.first as usize]);
                let name = history.key_text(key);
                let summary = format!(
                    "{} saw key {name} = {found}, though {} had seen or written a longer list in \
                     an earlier transaction",
                    history.who(touch.txn),
                    history.who(before.txn),
                );
                Case {
                    summary,
                    txns: vec![before.txn, touch.txn],
                    details: json!({ "key": name }),
                }
            });
            return;
        }
    }

    fn touch(
        &self,
        own: &[u32],
        order: &[Code],
        inference: &Inference<List>,
    ) -> Option<ListLengths> {
        let history = inference.history;
        let txn = inference.mop(own[0]).txn;
        let row = history.txn(txn);
        let is_known = inference.committed[txn as usize] && row.invoked;
        // Appends that were never read come last, in any order.
        let unread = order.len() as u32;
        let lengths = |mop: &Mop| match mop.kind {
            MopKind::Write => match self.positions.get(mop.value) {
                Some(position) => Some((position, position + 1)),
                None => Some((NEVER, unread + 1)),
            },
            MopKind::ReadAll if order.starts_with(history.elements(mop)) => {
                Some((mop.value, mop.value))
            }
            _ => None,
        };
        let touched: Vec<(u32, u32)> = own
            .iter()
            .filter_map(|number| lengths(inference.mop(*number)))
            .collect();
        let (first, last) = (touched.first()?.0, touched.last()?.1);
        is_known.then_some(ListLengths {
            txn,
            begin: row.begin,
            end: row.end,
            first,
            last,
        })
    }
}
