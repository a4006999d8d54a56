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

/// Returns one URL per host, or `None` if `url` does not have several hosts.
fn split(url: &str) -> Option<Vec<String>> {
    let start = url.find("://")? + "://".len();
    let authority = url[start..].split(['/', '?']).next()?;
    let hosts = authority.rsplit('@').next()?;
    let end = start + authority.len();
    let with = |host| format!("{}{host}{}", &url[..end - hosts.len()], &url[end..]);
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
