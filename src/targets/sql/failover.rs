//! Database URLs with several hosts.

use futures_util::future::select_ok;

use super::error::SqlError;
use super::{Connection, Dialect};
use crate::targets::location::ClientLocation;

/// Connects to the first suitable host that answers. All hosts are tried at once, because waiting
/// for a paused host would use up the operation's timeout.
pub async fn connect(
    dialect: &dyn Dialect,
    location: &ClientLocation,
    url: &str,
    writes: bool,
) -> Result<Box<dyn Connection>, SqlError> {
    let Some(urls) = split(url) else {
        return dialect.connect(location, url).await;
    };
    let attempts = urls.into_iter().map(|url| {
        Box::pin(async move {
            let mut connection = dialect.connect(location, &url).await?;
            if writes && connection.run(dialect.read_only()).await?.field() != Some("0") {
                return Err(SqlError::Refused("no host accepts writes".to_owned()));
            }
            Ok(connection)
        })
    });
    select_ok(attempts).await.map(|(connection, _)| connection)
}

/// The URL of the client's own node; `None` if `url` leads to no node.
pub fn of_own_node(location: &ClientLocation, url: &str) -> Option<String> {
    let (before, hosts, after) = around_hosts(url)?;
    let port = hosts.split(',').find_map(|host| {
        let (address, port) = host.split_at(host.find(':').unwrap_or(host.len()));
        location.node_at(address).map(|_| port)
    })?;
    let own = location.addresses.get(location.node.0)?;
    Some(format!("{before}{own}{port}{after}"))
}

fn around_hosts(url: &str) -> Option<(&str, &str, &str)> {
    let start = url.find("://")? + "://".len();
    let authority = url[start..].split(['/', '?']).next()?;
    let hosts = authority.rsplit('@').next()?;
    let end = start + authority.len();
    Some((&url[..end - hosts.len()], hosts, &url[end..]))
}

/// Returns one URL per host, or `None` if `url` does not have several hosts.
fn split(url: &str) -> Option<Vec<String>> {
    let (before, hosts, after) = around_hosts(url)?;
    let with = |host| format!("{before}{host}{after}");
    hosts
        .contains(',')
        .then(|| hosts.split(',').map(with).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_hosts_are_split() {
        assert_eq!(split("mysql://me:a,b@h/db?x=1,2"), None);
        assert_eq!(
            split("mysql://me:a,b@h:1,i/db").unwrap(),
            ["mysql://me:a,b@h:1/db", "mysql://me:a,b@i/db"]
        );
    }
}
