//! Asks the leaders of JetStream's Raft groups to step down.

use serde_json::Value as Json;

use super::request;
use super::wire::Wire;
use crate::targets::location::ClientLocation;
use crate::text::names;

pub const OFFERED: &[&str] = &["transfer-leader", "transfer-meta-leader"];

/// The user and password of the system account. They must match the target file.
const SYSTEM_USER: (&str, &str) = ("system", "system");

/// Returns what was done.
pub async fn maintain(location: &ClientLocation, name: &str) -> Result<String, String> {
    let (user, what, group) = match name {
        "transfer-leader" => {
            let what = format!("STREAM.LEADER.STEPDOWN.{}", location.access.prefix);
            (None, what, "stream")
        }
        // Only the system account may ask this.
        "transfer-meta-leader" => (
            Some(SYSTEM_USER),
            "META.LEADER.STEPDOWN".into(),
            "meta group",
        ),
        _ => return Err(names::missing("maintenance", name, OFFERED.iter().copied())),
    };
    if location.addresses.len() == 1 {
        return Err(format!("no other server can lead the {group}"));
    }
    let mut wire = Wire::open_as(location, location.server(), user).await?;
    let answer = request(&mut wire, &what, &Json::Null).await?;
    match answer["success"] == true {
        true => Ok(format!("the leader of the {group} stepped down")),
        false => Err(format!("{what} returned {answer}")),
    }
}
