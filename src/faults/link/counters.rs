//! Per-link packet counters, which provide the evidence for link faults.

use std::iter::Sum;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Defines the snapshot struct and the atomic struct from one list of counters.
macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A snapshot of a link's packet totals since the fabric was built. The difference between
        /// two snapshots shows whether a fault had an effect.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
        pub struct LinkCounters {
            $($(#[$doc])* pub $name: u64,)*
        }

        /// The atomic counters that a fabric increments.
        #[derive(Debug, Default)]
        pub struct LiveCounters {
            $(pub $name: AtomicU64,)*
        }

        impl LiveCounters {
            pub fn read(&self) -> LinkCounters {
                LinkCounters {
                    $($name: self.$name.load(Ordering::Relaxed),)*
                }
            }
        }

        impl LinkCounters {
            /// The increase since an earlier snapshot.
            #[must_use]
            pub fn since(&self, earlier: &LinkCounters) -> LinkCounters {
                LinkCounters {
                    $($name: self.$name.saturating_sub(earlier.$name),)*
                }
            }
        }

        impl Sum for LinkCounters {
            fn sum<I: Iterator<Item = LinkCounters>>(links: I) -> LinkCounters {
                links.fold(LinkCounters::default(), |sum, link| LinkCounters {
                    $($name: sum.$name + link.$name,)*
                })
            }
        }
    };
}

counters! {
    /// IP packets sent on the link, including dropped packets.
    packets,
    /// The total size of the packets sent, including IP headers.
    bytes,
    /// Packets dropped because the link was cut.
    cut_packets,
    /// Packets dropped by random loss.
    lost_packets,
    /// Packets slowed down by a delay or rate limit.
    delayed_packets,
    /// The total wait of the delayed packets.
    delayed_us,
    /// Packets that a rate limit delayed on the kernel fabric. The length of the delay is unknown.
    busy_packets,
    /// Packets that arrived twice.
    duplicated_packets,
    /// Packets that were overtaken by the next packet.
    reordered_packets,
    /// Packets with a flipped bit and an invalid checksum.
    corrupted_packets,
    /// Packets with a flipped bit and a valid checksum.
    tampered_packets,
    /// TCP segments that were replaced with resets.
    reset_packets,
    /// Packets held until the link was healed.
    held_packets,
    /// Packets dropped for exceeding the MTU.
    too_big_packets,
    /// Packets dropped because the link's queue was full during a rate limit, delay or hold.
    queue_full_packets,
    /// Packets dropped because the receiving interface was full. This is congestion, not a fault.
    overrun_packets,
}

impl LiveCounters {
    pub fn count_delay(&self, delay: Duration) {
        count(&self.delayed_packets);
        self.delayed_us
            .fetch_add(delay.as_micros() as u64, Ordering::Relaxed);
    }
}

impl LinkCounters {
    /// The mean wait of the delayed packets; 0 if there were none.
    pub fn mean_delay_us(&self) -> u64 {
        self.delayed_us
            .checked_div(self.delayed_packets)
            .unwrap_or(0)
    }
}

pub fn count(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}
