//! A service's networks, its address, and the names that lead to it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::fields::{Field, Fields};
use super::keys;
use super::project::Project;

const DEFAULT: &str = "default";

#[derive(Debug, Clone, Default)]
pub struct Attachment {
    pub networks: BTreeSet<String>,
    pub address: Option<Ipv4Addr>,
    pub aliases: BTreeSet<String>,
    /// From `extra_hosts`.
    pub hosts: BTreeMap<String, String>,
    /// The container's own TCP ports, from `expose` and `ports`.
    pub ports: BTreeSet<u16>,
}

impl Attachment {
    pub fn read(service: &mut Fields, project: &mut Project) -> Result<Attachment, String> {
        let mut attachment = Attachment::default();
        for (key, field) in service.named("networks")? {
            attachment.networks.insert(network(key, &field, project)?);
            let mut fields = field.fields()?;
            attachment.aliases.extend(fields.texts("aliases")?);
            if let Some(field) = fields.get("ipv4_address")
                && attachment
                    .address
                    .replace(ipv4(&field, field.text()?)?)
                    .is_some()
            {
                return Err(field.unsupported("a node has one address on all its networks"));
            }
            fields.finish(&keys::NETWORK_USE, &mut project.notes)?;
        }
        if attachment.networks.is_empty() {
            let name = network(DEFAULT, service.field(), project)?;
            attachment.networks.insert(name);
        }
        for (entry, field) in service.named("extra_hosts")? {
            let (name, address) = match field.items()[..] {
                [] => (entry.split_once('=').or_else(|| entry.split_once(':')))
                    .ok_or_else(|| field.error("expected NAME=ADDRESS"))?,
                [ref address] => (entry, address.text()?),
                _ => return Err(field.unsupported("give each name one address")),
            };
            if address == "host-gateway" {
                return Err(field.unsupported("nodes cannot reach the host"));
            }
            let address = ipv4(&field, address)?.to_string();
            attachment.hosts.insert(name.to_owned(), address);
        }
        for item in [service.items("expose"), service.items("ports")].concat() {
            attachment.ports.extend(tcp_port(&item)?);
        }
        Ok(attachment)
    }
}

/// Reads `[HOST:]PORT[-LAST][/PROTOCOL]` or the long syntax. Nothing is published on the host.
fn tcp_port(item: &Field) -> Result<Option<u16>, String> {
    let (ports, protocol) = if item.is_map() {
        let mut fields = item.fields()?;
        (
            fields.required("target")?,
            fields.text("protocol")?.unwrap_or("tcp"),
        )
    } else {
        item.text()?
            .split_once('/')
            .unwrap_or((item.text()?, "tcp"))
    };
    let first = ports
        .rsplit(':')
        .next()
        .and_then(|own| own.split('-').next()?.trim().parse().ok());
    let first =
        first.ok_or_else(|| item.error(format_args!("expected [HOST:]PORT, not {ports:?}")))?;
    Ok(protocol.eq_ignore_ascii_case("tcp").then_some(first))
}

fn ipv4(field: &Field, text: &str) -> Result<Ipv4Addr, String> {
    let wrong = |_| field.error(format_args!("expected an IPv4 address, not {text:?}"));
    text.parse().map_err(wrong)
}

/// The name of a network. Two keys with the same `name` are one network.
fn network(key: &str, user: &Field, project: &mut Project) -> Result<String, String> {
    let mut fields = match project.definition("network", key, user) {
        Err(_) if key == DEFAULT => return Ok(key.to_owned()),
        definition => definition?.fields()?,
    };
    let name = project.short_name(key, fields.text("name")?);
    // No node can reach the outside, so every network is internal.
    fields.flag("internal")?;
    if let Some(driver) = fields.get("driver")
        && !["bridge", "overlay"].contains(&driver.text()?)
    {
        return Err(driver.unsupported("every network is like a bridge"));
    }
    fields.finish(&keys::NETWORK, &mut project.notes)?;
    Ok(name.to_owned())
}
