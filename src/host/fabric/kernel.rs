//! The kernel backend, for runs that need low latency and high throughput.
//!
//! Each port is one end of a veth pair. The other ends are in a router namespace, which forwards IP
//! packets between the ports. The router implements link conditions as netfilter FORWARD rules
//! (`rules`), and rate limits as queues on the receiver's port (`rate_limits`). Nodes cannot access
//! the rules or queues. The kernel frees everything when the router's last descriptor is closed.

mod rate_limits;
mod rules;

use std::sync::Arc;

use super::control::Control;
use super::link::Links;
use super::netlink::{self, Batch};
use super::netns::Namespace;
use super::veth::{self, PORT_MAC, Veths};
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::ActiveConditions;
use crate::host::refused::Refused;
use parking_lot::Mutex;
use rate_limits::RateLimits;
use rules::Rules;

/// The sysctl that enables routing in a namespace.
const FORWARD: &str = "/proc/sys/net/ipv4/ip_forward";

pub(super) struct Kernel {
    /// The nodes' namespaces, followed by the hub's namespace.
    pub namespaces: Vec<Namespace>,
    /// The nodes' interfaces.
    interfaces: Vec<&'static str>,
    control: Arc<Control>,
    router: Mutex<Router>,
}

struct Router {
    rules: Rules,
    rate_limits: RateLimits,
    /// Whether each node has segmentation offload disabled.
    offload_disabled: Vec<bool>,
}

impl Kernel {
    /// As a side effect, moves the calling thread into the router's namespace.
    pub(super) fn new(links: &Links, control: Arc<Control>) -> Result<Kernel, Refused> {
        let nodes = links.nodes();
        let Veths { namespaces, middle } = veth::connect(links, PORT_MAC)?;
        middle.enter_to_wire()?;
        let mut routes = Batch::default();
        for (port, address) in links.addresses().iter().enumerate() {
            let far_end = netlink::interface_index(&middle.netlink, &veth::far_end(port))?;
            routes.route(*address, far_end);
        }
        routes.send(&middle.netlink, "cannot route packets between nodes")?;
        let router = Router {
            rules: Rules::new(links)?,
            rate_limits: RateLimits::new(links, middle.netlink)?,
            offload_disabled: vec![false; nodes],
        };
        // Enable forwarding last, so that no packet passes a half-configured router.
        std::fs::write(FORWARD, "1").map_err(|error| {
            let call = format!("write({FORWARD})");
            Refused::io(&call, &error, "cannot route packets between nodes")
        })?;
        Ok(Kernel {
            namespaces,
            interfaces: (0..nodes).map(|port| links.interface(port)).collect(),
            control,
            router: Mutex::new(router),
        })
    }

    pub(super) fn apply(&self) -> Result<(), Refused> {
        // Lock before reading the conditions, so that an older update cannot overwrite a newer one.
        let mut router = self.router.lock();
        let impositions = self.control.impositions();
        self.update_offloads(&mut router.offload_disabled, &impositions)?;
        router.rules.install(&impositions)?;
        router.rate_limits.install(&impositions)
    }

    /// Disables segmentation offload on each node whose outgoing links have packet loss, an MTU
    /// limit or a rate limit. With offload, the router would treat about forty TCP segments as one
    /// packet.
    fn update_offloads(
        &self,
        offload_disabled: &mut [bool],
        impositions: &ActiveConditions,
    ) -> Result<(), Refused> {
        let mut wanted = vec![false; offload_disabled.len()];
        for (link, conditions) in impositions.all() {
            let Conditions {
                loss,
                mtu_bytes,
                rate_bits_per_s,
                ..
            } = conditions;
            let single = loss.is_some() || mtu_bytes.is_some() || rate_bits_per_s.is_some();
            wanted[link.from.0] |= single;
        }
        for (port, (is, wanted)) in offload_disabled.iter_mut().zip(wanted).enumerate() {
            if wanted != *is {
                let socket = &self.namespaces[port].netlink;
                veth::send_as_on_a_wire(socket, self.interfaces[port], wanted)?;
                *is = wanted;
            }
        }
        Ok(())
    }

    /// The link's counters, which advance only while the link has conditions.
    pub(super) fn counters(&self, link: Link) -> LinkCounters {
        let router = self.router.lock();
        let counted = router.rules.counted(link).and_then(|counted| {
            let passed = router.rate_limits.passed(link)?;
            Ok(LinkCounters {
                busy_packets: passed.busy.into(),
                queue_full_packets: passed.dropped.into(),
                ..counted
            })
        });
        // Without counters we cannot observe the fault, so it does not count as injected.
        counted.unwrap_or_else(|errno| {
            tracing::warn!("cannot read the packet counters of {link}: {errno}");
            LinkCounters::default()
        })
    }
}
