//! Encodes nftables tables, chains, rules and counters, as `nft(8)` does.
//!
//! Messages and expressions follow linux/netfilter/nf_tables.h. The attribute types in this module
//! are the values of that header's enums, which start at 1.

use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;

use nix::errno::Errno;

use super::{Batch, chunk, find};

/// `struct nfgenmsg`: family, version and resource id. Only transaction markers set the id.
const HEADER: [u8; 4] = [libc::AF_INET as u8, 0, 0, 0];

const CREATE: libc::c_int = libc::NLM_F_CREATE;
const APPEND: libc::c_int = libc::NLM_F_CREATE | libc::NLM_F_APPEND;

/// We use two registers: one for data and one for the verdict.
const REGISTER: u32 = libc::NFT_REG_1 as u32;
const VERDICT: u32 = libc::NFT_REG_VERDICT as u32;

/// The offset and length of an IPv4 header field.
type Field = [u32; 2];
const TOTAL_LENGTH: Field = [2, 2];
const SOURCE: Field = [12, 4];
const DESTINATION: Field = [16, 4];

/// `NFT_OBJECT_COUNTER`, which libc lacks.
const OBJECT_COUNTER: u32 = 1;

/// Exclusive upper bound of a rule's random numbers.
const RANDOM_END: u32 = u32::MAX;

/// A match or action in a rule. A failed match skips the rest of the rule.
#[derive(Debug, Clone, Copy)]
pub(in super::super) enum Step<'a> {
    From(Ipv4Addr),
    To(Ipv4Addr),
    /// Matches IP packets larger than this many bytes.
    Larger(u16),
    /// Matches a random `share` of packets, in runs of 2^`row_bits` consecutive packets.
    Chance {
        share: f64,
        row_bits: u32,
    },
    Count(&'a str),
    /// Assigns the packet to a class of the outgoing queue (`tc-htb(8)`).
    Class(u32),
    Jump(&'a str),
    Drop,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in super::super) struct Counted {
    pub packets: u64,
    pub bytes: u64,
}

impl Batch {
    /// An atomic batch of netfilter requests.
    pub(in super::super) fn transaction(requests: impl FnOnce(&mut Batch)) -> Batch {
        let subsystem = (libc::NFNL_SUBSYS_NFTABLES as u16).to_be_bytes();
        let header = [0, 0, subsystem[0], subsystem[1]];
        let mut batch = Batch::default();
        let begin = (libc::NFNL_MSG_BATCH_BEGIN as u16, 0);
        batch.request("nf_tables(commit)", begin, &header, |_| ());
        requests(&mut batch);
        let end = (libc::NFNL_MSG_BATCH_END as u16, 0);
        batch.request("nf_tables(end)", end, &header, |_| ());
        batch
    }

    fn ask_netfilter(
        &mut self,
        name: &'static str,
        (message, flags): (libc::c_int, libc::c_int),
        attributes: impl FnOnce(&mut Batch),
    ) {
        let kind = libc::NFNL_SUBSYS_NFTABLES << 8 | message;
        self.request(name, (kind as u16, flags), &HEADER, attributes);
    }

    pub(in super::super) fn table(&mut self, table: &str) {
        let kind = (libc::NFT_MSG_NEWTABLE, CREATE);
        self.ask_netfilter("NFT_MSG_NEWTABLE", kind, |to| to.text(1, table));
    }

    /// Creates a chain for use as a jump target.
    pub(in super::super) fn chain(&mut self, table: &str, name: &str) {
        let kind = (libc::NFT_MSG_NEWCHAIN, CREATE);
        self.ask_netfilter("NFT_MSG_NEWCHAIN", kind, |to| {
            to.text(1, table);
            to.text(3, name);
        });
    }

    /// Creates a base chain that sees every forwarded packet.
    pub(in super::super) fn forward_chain(&mut self, table: &str, name: &str) {
        let kind = (libc::NFT_MSG_NEWCHAIN, CREATE);
        self.ask_netfilter("NFT_MSG_NEWCHAIN(forward)", kind, |to| {
            to.text(1, table);
            to.text(3, name);
            // The hook, and this chain's priority on that hook.
            to.nested(4, |hook| {
                hook.numbers(1, &[libc::NF_INET_FORWARD as u32, 0]);
            });
            to.text(7, "filter");
        });
    }

    pub(in super::super) fn counter(&mut self, table: &str, name: &str) {
        let kind = (libc::NFT_MSG_NEWOBJ, CREATE);
        self.ask_netfilter("NFT_MSG_NEWOBJ(counter)", kind, |to| {
            to.text(1, table);
            to.text(2, name);
            to.numbers(3, &[OBJECT_COUNTER]);
            to.nested(4, |_| ());
        });
    }

    /// Removes the rules of all chains.
    pub(in super::super) fn no_rules(&mut self, table: &str) {
        let kind = (libc::NFT_MSG_DELRULE, 0);
        self.ask_netfilter("NFT_MSG_DELRULE", kind, |to| to.text(1, table));
    }

    pub(in super::super) fn rule(&mut self, table: &str, chain: &str, steps: &[Step<'_>]) {
        let kind = (libc::NFT_MSG_NEWRULE, APPEND);
        self.ask_netfilter("NFT_MSG_NEWRULE", kind, |to| {
            to.text(1, table);
            to.text(2, chain);
            to.nested(4, |rule| steps.iter().for_each(|step| rule.step(*step)));
        });
    }

    /// Reads the named counters. Fails if any counter is missing.
    pub(in super::super) fn read_counters<const COUNTERS: usize>(
        socket: &OwnedFd,
        table: &str,
        names: [String; COUNTERS],
    ) -> Result<[Counted; COUNTERS], Errno> {
        let mut batch = Batch::default();
        for name in names {
            let kind = (libc::NFT_MSG_GETOBJ, 0);
            batch.ask_netfilter("NFT_MSG_GETOBJ", kind, |to| {
                to.text(1, table);
                to.text(2, &name);
                to.numbers(3, &[OBJECT_COUNTER]);
            });
        }
        let mut counted = [Counted::default(); COUNTERS];
        for answer in batch.ask(socket)? {
            if let Some(counted) = counted.get_mut(answer.request) {
                *counted = read_counter(&answer.body?).ok_or(Errno::EBADMSG)?;
            }
        }
        Ok(counted)
    }

    /// Adds numeric attributes with consecutive types, starting at `first`.
    fn numbers(&mut self, first: u16, values: &[u32]) {
        for (kind, value) in (first..).zip(values) {
            self.attribute(kind, &value.to_be_bytes());
        }
    }

    fn step(&mut self, step: Step<'_>) {
        match step {
            Step::From(address) => {
                self.load(SOURCE);
                self.compare(libc::NFT_CMP_EQ, &address.octets());
            }
            Step::To(address) => {
                self.load(DESTINATION);
                self.compare(libc::NFT_CMP_EQ, &address.octets());
            }
            Step::Larger(bytes) => {
                self.load(TOTAL_LENGTH);
                self.compare(libc::NFT_CMP_GT, &bytes.to_be_bytes());
            }
            Step::Chance { share, row_bits } => self.chance(share, row_bits),
            Step::Count(counter) => self.expression("objref", |to| {
                to.numbers(1, &[OBJECT_COUNTER]);
                to.text(2, counter);
            }),
            Step::Class(class) => {
                self.immediate(REGISTER, |to| to.attribute(1, &class.to_ne_bytes()));
                let key = libc::NFT_META_PRIORITY as u32;
                self.expression("meta", |to| to.numbers(2, &[key, REGISTER]));
            }
            Step::Jump(chain) => self.verdict(libc::NFT_JUMP, Some(chain)),
            Step::Drop => self.verdict(libc::NF_DROP, None),
        }
    }

    fn expression(&mut self, name: &str, attributes: impl FnOnce(&mut Batch)) {
        self.nested(1, |to| {
            to.text(1, name);
            to.nested(2, attributes);
        });
    }

    /// Reads a field of the packet's IP header.
    fn load(&mut self, [offset, bytes]: Field) {
        let header = libc::NFT_PAYLOAD_NETWORK_HEADER as u32;
        self.expression("payload", |to| {
            to.numbers(1, &[REGISTER, header, offset, bytes]);
        });
    }

    /// Compares the register with `value` as big-endian numbers. A failed comparison ends the rule.
    fn compare(&mut self, how: libc::c_int, value: &[u8]) {
        self.expression("cmp", |to| {
            to.numbers(1, &[REGISTER, how as u32]);
            to.nested(3, |data| data.attribute(1, value));
        });
    }

    /// Numbers the packets, clears the low `row_bits` of the number, and hashes the result. All
    /// packets of a burst thus get the same random value.
    fn chance(&mut self, share: f64, row_bits: u32) {
        self.expression("numgen", |to| {
            to.numbers(1, &[REGISTER, RANDOM_END, libc::NFT_NG_INCREMENTAL as u32]);
        });
        let row = u32::MAX.checked_shl(row_bits).unwrap_or(0);
        self.expression("bitwise", |to| {
            to.numbers(1, &[REGISTER, REGISTER, 4]);
            to.nested(4, |mask| mask.attribute(1, &row.to_ne_bytes()));
            to.nested(5, |xor| xor.attribute(1, &[0; 4]));
        });
        // We pass no seed, so the kernel picks a seed for each rule.
        self.expression("hash", |to| {
            to.numbers(1, &[REGISTER, REGISTER, 4, RANDOM_END]);
        });
        let order = libc::NFT_BYTEORDER_HTON as u32;
        self.expression("byteorder", |to| {
            to.numbers(1, &[REGISTER, REGISTER, order, 4, 4]);
        });
        let least_spared = (f64::from(RANDOM_END) * share).round() as u32;
        self.compare(libc::NFT_CMP_LT, &least_spared.to_be_bytes());
    }

    fn immediate(&mut self, register: u32, data: impl FnOnce(&mut Batch)) {
        self.expression("immediate", |to| {
            to.numbers(1, &[register]);
            to.nested(2, data);
        });
    }

    fn verdict(&mut self, verdict: libc::c_int, chain: Option<&str>) {
        self.immediate(VERDICT, |to| {
            to.nested(2, |to| {
                to.numbers(1, &[verdict as u32]);
                chain.into_iter().for_each(|chain| to.text(2, chain));
            });
        });
    }
}

fn read_counter(body: &[u8]) -> Option<Counted> {
    let data = find(body.get(HEADER.len()..)?, 4)?;
    let number = |kind| chunk(find(data, kind)?, 0).map(u64::from_be_bytes);
    Some(Counted {
        bytes: number(1)?,
        packets: number(2)?,
    })
}
