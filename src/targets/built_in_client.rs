//! `client = { built-in = "NAME" }`: a target file that uses the client of a built-in target.

use faultbench_workloads::suite::is_suite;

use super::description::{ClientKind, ClientPlacement, Description};
use crate::text::names;

/// The built-in targets whose clients a target file may use, with each client's options.
const CLIENTS: [(&str, &[&str]); 8] = [
    ("etcd", &["reads", "fencing", "lease"]),
    ("nats", &[]),
    ("rabbitmq", &["queue"]),
    ("raft", &[]),
    ("redis-cluster", &["wait", "wait-ms"]),
    ("redis-sentinel", &["wait", "wait-ms", "lease"]),
    ("tarantool", &["reads"]),
    ("zookeeper", &["sync"]),
];
const WITHOUT_LOGIN: [&str; 3] = ["raft", "tarantool", "zookeeper"];

/// Fills in a target file's defaults, such as options and port, from the built-in target.
pub fn complete(file: &mut Description) -> Result<(), String> {
    let ClientKind::BuiltIn(name) = &file.client else {
        return Ok(());
    };
    let Some((name, options)) = CLIENTS.iter().find(|(known, _)| known == name) else {
        let known = CLIENTS.iter().map(|(name, _)| *name);
        return Err(names::missing("built-in client", name, known));
    };
    let built_in = super::describe(name)?;
    if let Some(workload) = file
        .workloads
        .iter()
        .find(|w| !built_in.workloads.contains(w) && !is_suite(w) && !file.has_grammar(w))
    {
        let known = built_in.workloads.iter().map(String::as_str);
        let missing = names::missing("workload", workload, known);
        return Err(format!("{name} client: {missing}"));
    }
    if file.login.is_some() && WITHOUT_LOGIN.contains(name) {
        return Err(format!(
            "the {name} client does not support `login`; use a client program"
        ));
    }
    for &option in *options {
        file.options
            .entry(option.to_owned())
            .or_insert_with(|| built_in.options[option].clone());
    }
    if file.assume.is_empty() {
        file.assume = built_in.assume;
    }
    if file.port == 0 {
        file.port = built_in.port;
    }
    file.expiry = file.expiry.or(built_in.expiry);
    file.notices = file.notices.or(built_in.notices);
    file.recovery_deadline = file.recovery_deadline.or(built_in.recovery_deadline);
    file.leaderless = built_in.leaderless || !built_in.leader.is_empty();
    file.client_finds_primary = built_in.clients == ClientPlacement::Beside;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn completed(client: &str, workloads: &str) -> Result<Description, String> {
        let text = format!(
            "nodes = ['a']\nport = 1\nworkloads = [{workloads}]\nclient.built-in = '{client}'"
        );
        let mut file = Description::parse(&text, "mine", "/".into())?;
        complete(&mut file).map(|()| file)
    }

    #[test]
    fn a_file_gets_only_the_options_of_the_client() {
        for (name, options) in CLIENTS {
            assert_eq!(
                completed(name, if name == "rabbitmq" { "'queue'" } else { "'set'" })
                    .unwrap()
                    .options
                    .len(),
                options.len()
            );
        }
        assert!(
            completed("causal", "'set'")
                .unwrap_err()
                .contains("zookeeper")
        );
        assert!(
            completed("nats", "'bank'")
                .unwrap_err()
                .contains("nats client")
        );
    }
}
