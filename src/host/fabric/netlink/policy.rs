//! Routes a namespace's traffic to itself through an interface (`ip-rule(8)`).

use std::net::Ipv4Addr;

use super::Batch;

/// From linux/fib_rules.h.
const FRA_IIFNAME: u16 = 3;
const FRA_PRIORITY: u16 = 6;
const FR_ACT_TO_TBL: u8 = 1;

const TABLE: u8 = 127;
const LOOPBACK_NET: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 0);

/// `struct rtmsg`, and the first part of `struct fib_rule_hdr`: family, destination prefix length,
/// source prefix length, type of service, table, protocol, scope, type or action, flags.
fn header(bits: u8, table: u8, rest: [u8; 3]) -> Vec<u8> {
    [
        &[libc::AF_INET as u8, bits, 0, 0, table][..],
        &rest,
        &[0; 4],
    ]
    .concat()
}

impl Batch {
    /// Packets for 127.0.0.0/8 and for the address `own` leave through the interface if this
    /// namespace sends them, and are delivered if they come in.
    pub(in super::super) fn divert_local(&mut self, index: i32, own: Ipv4Addr) {
        let new_route = (libc::RTM_NEWROUTE, libc::NLM_F_CREATE | libc::NLM_F_EXCL);
        let unicast = [libc::RTPROT_STATIC, libc::RT_SCOPE_LINK, libc::RTN_UNICAST];
        for (net, bits, source) in [(LOOPBACK_NET, 8, Ipv4Addr::LOCALHOST), (own, 32, own)] {
            self.request(
                "RTM_NEWROUTE",
                new_route,
                &header(bits, TABLE, unicast),
                |route| {
                    route.attribute(libc::RTA_DST, &net.octets());
                    route.attribute(libc::RTA_OIF, &index.to_ne_bytes());
                    route.attribute(libc::RTA_PREFSRC, &source.octets());
                },
            );
        }
        let (new, lookup) = (
            (libc::RTM_NEWRULE, libc::NLM_F_CREATE),
            [0, 0, FR_ACT_TO_TBL],
        );
        self.request("RTM_NEWRULE", new, &header(0, TABLE, lookup), |rule| {
            rule.attribute(FRA_PRIORITY, &1_u32.to_ne_bytes());
            rule.text(FRA_IIFNAME, "lo");
        });
        // The rule for local addresses has priority 0, so it must move behind ours.
        let local = header(0, libc::RT_TABLE_LOCAL, lookup);
        self.request("RTM_NEWRULE", new, &local, |rule| {
            rule.attribute(FRA_PRIORITY, &2_u32.to_ne_bytes());
        });
        self.request("RTM_DELRULE", (libc::RTM_DELRULE, 0), &local, |rule| {
            rule.attribute(FRA_PRIORITY, &0_u32.to_ne_bytes());
        });
    }
}
