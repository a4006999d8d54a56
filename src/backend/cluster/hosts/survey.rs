//! Inspects the hosts without changing them, and finds the addresses of their stores.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream, ToSocketAddrs};
use std::process::{Command, Stdio};
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;

use super::host::Host;
use crate::faults::Scope;
use crate::targets::description::Description;
use crate::topology::node::NodeId;

const SSH_PORT: u16 = 22;
const CONNECT_WITHIN: Duration = Duration::from_secs(2);

/// The output of `fb_survey`.
#[derive(Debug, Clone)]
pub struct Survey {
    facts: String,
    /// The host's addresses. [`separate`] removes any that are shared with another host.
    pub addresses: Vec<IpAddr>,
    pub ssh_ports: Vec<u16>,
    pub unit: Option<String>,
}

fn values<'a>(facts: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    let values = facts
        .lines()
        .filter_map(move |line| line.strip_prefix(name)?.strip_prefix(' '));
    values.filter(|value| !value.is_empty())
}

impl Survey {
    pub fn of(host: &Host) -> Result<Survey, String> {
        host.ask("fb_survey").map(|facts| Survey::parse(&facts))
    }

    fn parse(facts: &str) -> Survey {
        Survey {
            addresses: values(facts, "address").flat_map(str::parse).collect(),
            ssh_ports: values(facts, "ssh-port")
                .flat_map(str::parse)
                .chain([SSH_PORT])
                .collect(),
            unit: values(facts, "unit").next().map(str::to_owned),
            facts: facts.to_owned(),
        }
    }

    pub fn get<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        values(&self.facts, name).next()
    }

    pub fn pids(&self) -> Vec<&str> {
        values(&self.facts, "process")
            .filter_map(|process| process.split(':').next())
            .collect()
    }

    pub fn processes(&self) -> String {
        values(&self.facts, "process").collect::<Vec<_>>().join(" ")
    }

    /// The first reason why the host cannot be tested, with a remedy.
    pub fn problem(&self, description: &Description, node: NodeId) -> Option<String> {
        let port = description.port_of(node);
        let signals = description.allows_faults_on(Scope::Nodes);
        let is_needed = |tool: &&str| *tool != "nft" || description.allows_faults_on(Scope::Links);
        let has_pid = |pid: &str| self.pids().contains(&pid);
        Some(if self.get("user") != Some("0") {
            "the shell does not run as root; log in as root, or add `sudo -n` to `shell`".into()
        } else if let Some(tool) = values(&self.facts, "missing").find(is_needed) {
            format!("`{tool}` is missing; install the package {}", package(tool))
        } else if self.get("busy").is_some() {
            "another faultbench run has a fault in place; wait until that run ends. If that run \
             was killed, its faults will expire by themselves"
                .into()
        } else if self.get("socket").is_none() {
            format!("no process listens on port {port}; start the store, or correct `port`")
        } else if signals && self.get("program") == Some("docker-proxy") {
            format!("port {port} belongs to docker-proxy; make `shell` enter the store's container")
        } else if signals && (self.pids().is_empty() || has_pid("1")) {
            "the shell cannot signal the store, which is PID 1 or in another PID namespace; enter \
             only the container's network namespace, or allow only partition and loss"
                .into()
        } else if signals && self.get("shell").is_some_and(has_pid) {
            format!(
                "the process on port {port} runs faultbench's own shell, so faults would also \
                 stop that shell; correct `port`"
            )
        } else if self.get("stopped").is_some() {
            format!(
                "the store is paused; resume it with `kill -CONT {}`",
                self.pids().join(" ")
            )
        } else if self
            .get("identity")
            .is_some_and(|id| Some(id) == own_identity().as_deref())
        {
            "faultbench itself runs on this host, so a partition would cut off its clients; run \
             faultbench on a machine that is not in `nodes`"
                .into()
        } else {
            return None;
        })
    }

    /// The IPv4 addresses on which the store accepts connections from other machines.
    fn listening(&self) -> Vec<Ipv4Addr> {
        let is_bound = |address: &Ipv4Addr| {
            values(&self.facts, "socket").any(|socket| {
                let bound = socket.rsplit_once(':').unwrap_or_default().0;
                let bound = bound
                    .split('%')
                    .next()
                    .unwrap_or_default()
                    .trim_matches(['[', ']']);
                let bound = bound.trim_start_matches("::ffff:");
                ["*", "::", "0.0.0.0", &address.to_string()].contains(&bound)
            })
        };
        self.addresses
            .iter()
            .copied()
            .filter_map(ipv4)
            .filter(is_bound)
            .collect()
    }

    /// The address at which this machine reaches the store.
    pub fn client_address(
        &self,
        host: &Host,
        description: &Description,
    ) -> Result<Ipv4Addr, String> {
        let by_ssh = || {
            description
                .uses_ssh()
                .then(|| ssh_address(&host.name))
                .flatten()
        };
        let named = host.name.parse().ok().or_else(by_ssh);
        let mut candidates = self.listening();
        sort_few(&mut candidates, |address| Some(*address) != named);
        // Also try the address that the host's name resolves to. Behind NAT, it is not among the
        // addresses of the host's interfaces.
        candidates.extend(named.filter(|named| !candidates.contains(named)));
        if !description.serves_clients(host.node) {
            let none = || format!("{host}: the store listens on no IPv4 address of this host");
            return candidates.first().copied().ok_or_else(none);
        }
        let mut failures = String::new();
        for address in candidates {
            let server = SocketAddr::from((address, description.port));
            match TcpStream::connect_timeout(&server, CONNECT_WITHIN) {
                Ok(_) => return Ok(address),
                Err(error) => failures += &format!("\n    | {server}: {error}"),
            }
        }
        let sockets = values(&self.facts, "socket").collect::<Vec<_>>().join(", ");
        Err(format!(
            "{host}: cannot connect to the store, which listens on {sockets}; clients need a direct \
             IPv4 connection, so run faultbench in the store's network{failures}"
        ))
    }
}

/// Removes addresses that several hosts share, such as the address of `docker0`. Fails if a host
/// has no address left.
pub fn separate(hosts: &[Host], surveys: &mut [Survey]) -> Result<(), String> {
    let all = surveys.to_vec();
    for (host, survey) in hosts.iter().zip(surveys) {
        for (other, theirs) in hosts
            .iter()
            .zip(&all)
            .filter(|(other, _)| other.node != host.node)
        {
            survey
                .addresses
                .retain(|address| !theirs.addresses.contains(address));
            if survey.addresses.is_empty() {
                return Err(format!(
                    "{host} has no address that distinguishes it from {other}; each entry of \
                     `nodes` must be a separate host or network namespace"
                ));
            }
        }
    }
    Ok(())
}

fn package(tool: &str) -> &str {
    match tool {
        "nft" => "nftables",
        "ip" | "ss" => "iproute2",
        "setsid" => "util-linux",
        "timeout" => "coreutils",
        "awk" => "gawk",
        tool => tool,
    }
}

/// Identifies this machine and network namespace, in the format of `fb_survey`.
fn own_identity() -> Option<String> {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let network = fs::read_link("/proc/self/ns/net").ok()?;
    Some(format!("{} {}", boot.trim(), network.display()))
}

/// The address that `ssh` connects to, following aliases in the user's configuration.
fn ssh_address(host: &str) -> Option<Ipv4Addr> {
    let settings = Command::new("ssh")
        .args(["-G", host])
        .stdin(Stdio::null())
        .output()
        .ok()?;
    let settings = String::from_utf8_lossy(&settings.stdout);
    let found = (values(&settings, "hostname").next()?, 0)
        .to_socket_addrs()
        .ok()?;
    // Skip loopback addresses. Such an address indicates an SSH tunnel, and clients that used it
    // would connect to this machine instead of the host.
    found
        .filter_map(|found| ipv4(found.ip()))
        .find(|address| !address.is_loopback())
}

fn ipv4(address: IpAddr) -> Option<Ipv4Addr> {
    match address {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sockets_are_matched_with_addresses() {
        for (socket, expected) in [
            ("*:1", 2),
            ("[::]:1", 2),
            ("0.0.0.0%eth0:1", 2),
            ("[::ffff:10.0.0.1]:1", 1),
            ("10.0.0.1:1", 1),
            ("127.0.0.1:1", 0),
            ("[fd00::1]:1", 0),
        ] {
            let facts =
                format!("address 10.0.0.1\naddress 10.1.0.1\naddress fd00::1\nsocket {socket}");
            assert_eq!(
                Survey::parse(&facts).listening().len(),
                expected,
                "{socket}"
            );
        }
    }

    #[test]
    fn only_a_store_receives_signals() {
        let problem = |allow: &str, facts: &str| {
            let file = format!(
                "nodes = ['a']\nport = 1\nworkloads = ['set']\nclient = 'resp'\nallow = ['{allow}']"
            );
            let description = Description::parse(&file, "mine", "/".into()).unwrap();
            Survey::parse(&format!("user 0\nsocket *:1\n{facts}")).problem(&description, NodeId(0))
        };
        for (facts, expected) in [
            ("program docker-proxy\nprocess 7:1", "docker-proxy"),
            ("process 1:1", "PID 1"),
            ("process 7:1\nprocess 9:1\nshell 9", "own shell"),
        ] {
            assert!(
                problem("pause", facts).unwrap().contains(expected),
                "{facts}"
            );
            assert_eq!(problem("partition", facts), None);
        }
    }
}
