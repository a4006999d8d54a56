//! Tests of the SQL client against a mock database.

use std::sync::{Arc, Mutex};

use super::*;
use crate::targets::NodeCommand;
use crate::targets::location::{Network, Pipes};
use crate::targets::sql::Answer;
use crate::topology::node::NodeId;
use faultbench_checkers::Value;
use faultbench_workloads::{Failure, Step};

/// A mock database that can fail one kind of statement.
#[derive(Clone, Default)]
struct Script {
    /// Statements that start with this prefix fail with this error.
    fails: Option<(&'static str, SqlError)>,
    sent: Arc<Mutex<Vec<String>>>,
}

impl Dialect for Script {
    fn or_update(&self) -> &'static str {
        "OR"
    }

    fn for_share(&self) -> &'static str {
        " SHARED"
    }

    fn set_isolation(&self, level: &str) -> String {
        format!("SET {level}")
    }

    fn connect<'a>(
        &'a self,
        _seat: &'a ClientLocation,
        url: &'a str,
    ) -> BoxFuture<'a, Result<Box<dyn Connection>, SqlError>> {
        self.sent.lock().unwrap().push(format!("CONNECT {url}"));
        Box::pin(async { Ok(Box::new(self.clone()) as _) })
    }
}

impl Connection for Script {
    fn respond<'a>(&'a mut self, request: &'a str) -> BoxFuture<'a, Result<Value, SqlError>> {
        Box::pin(async { self.run(request).await.map(|_| Value::Nil) })
    }

    fn run<'a>(&'a mut self, statement: &'a str) -> BoxFuture<'a, Result<Answer, SqlError>> {
        self.sent.lock().unwrap().push(statement.to_owned());
        let failure = self.fails.as_ref();
        let failure = failure.filter(|(statement_of, _)| statement.starts_with(statement_of));
        let answer = failure.map_or(Ok(Answer::default()), |(_, error)| Err(error.clone()));
        Box::pin(async { answer })
    }
}

#[tokio::test]
async fn a_grammars_operation_leaves_no_transaction_open_and_fails_only_at_its_start() {
    let mut script = Script {
        fails: Some(("UPDATE", SqlError::Declined("deadlock".into()))),
        ..Script::default()
    };
    let responses = requests::ask(&mut script, &["begin", "DELETE"]).await;
    assert_eq!(responses.unwrap().len(), 2);
    assert_eq!(
        *script.sent.lock().unwrap(),
        ["begin", "DELETE", "ROLLBACK"]
    );
    let first = requests::ask(&mut script, &["UPDATE", "DELETE"]).await;
    assert_eq!(first, Err(SqlError::Refused("deadlock".into())));
    let later = requests::ask(&mut script, &["DELETE", "UPDATE"]).await;
    assert_eq!(later, Err(SqlError::InDoubt("deadlock".into())));
}

struct Nowhere;

impl Network for Nowhere {
    fn dial(
        &self,
        _node: NodeId,
        _to: std::net::SocketAddr,
    ) -> BoxFuture<'_, std::io::Result<tokio::net::TcpStream>> {
        Box::pin(async { Err(std::io::ErrorKind::Unsupported.into()) })
    }

    fn spawn(&self, _node: NodeId, _command: NodeCommand) -> Result<Pipes, String> {
        Err("no programs here".to_owned())
    }
}

fn client(script: Script, database: &str) -> SqlClient {
    let location = ClientLocation {
        node: NodeId(0),
        addresses: [std::net::Ipv4Addr::LOCALHOST].into(),
        network: Arc::new(Nowhere),
        access: Arc::default(),
    };
    let database: Database = toml::from_str(database).unwrap();
    let render = |text: &Template| text.render(|_| None);
    SqlClient::new(location, Box::leak(Box::new(script)), &database, render)
}

/// Runs an operation. Returns its outcome and the statements sent.
async fn made(script: Script, database: &str, call: Call) -> (Outcome, Vec<String>) {
    let sent = Arc::clone(&script.sent);
    let outcome = client(script, database).call(&call).await;
    let sent = sent.lock().unwrap().clone();
    (outcome, sent)
}

#[tokio::test]
async fn each_statement_of_an_operation_ends_with_its_number() {
    let script = Script::default();
    let mut client = client(script.clone(), "url = 'db'");
    crate::runner::client::numbered(41, &mut client, &append()).await;
    let sent = script.sent.lock().unwrap();
    assert_eq!(sent[..2], ["CONNECT db", "BEGIN /* faultbench op 41 */"]);
    assert!(
        sent[2..].iter().all(|it| it.ends_with(" op 41 */")),
        "{sent:?}"
    );
}

fn append() -> Call {
    let ops = vec![Step::Append { key: 1, element: 5 }, Step::Read { key: 2 }];
    Call::Txn { ops }
}

fn failing(statement: &'static str, error: SqlError) -> Script {
    Script {
        fails: Some((statement, error)),
        ..Script::default()
    }
}

#[tokio::test]
async fn only_a_commit_can_have_an_unknown_outcome() {
    let lost = || SqlError::InDoubt("the connection broke".to_owned());
    for (statement, call) in [
        ("BEGIN", append()),
        ("SELECT", append()),
        ("INSERT", append()),
        ("SELECT", Call::Read { key: 1 }),
    ] {
        let (outcome, _) = made(failing(statement, lost()), "url = 'a'", call).await;
        let unavailable = matches!(outcome, Outcome::Fail(Failure::Unavailable(_)));
        assert!(unavailable, "{statement}: {outcome:?}");
    }
    for (statement, call) in [
        ("COMMIT", append()),
        ("INSERT", Call::Write { key: 1, value: 2 }),
    ] {
        let (outcome, _) = made(failing(statement, lost()), "url = 'a'", call).await;
        assert!(
            matches!(outcome, Outcome::Info(_)),
            "{statement}: {outcome:?}"
        );
    }
}

#[tokio::test]
async fn after_a_conflict_the_connection_is_cleaned_and_kept() {
    let script = failing("INSERT", SqlError::Declined("deadlock".to_owned()));
    let sent = Arc::clone(&script.sent);
    let mut client = client(script, "url = 'a'");
    for _ in 0..2 {
        let outcome = client.call(&append()).await;
        assert!(
            matches!(outcome, Outcome::Fail(Failure::Declined(_))),
            "{outcome:?}"
        );
    }
    let sent = sent.lock().unwrap();
    let count = |wanted: &str| sent.iter().filter(|sent| sent.starts_with(wanted)).count();
    assert_eq!((count("CONNECT"), count("ROLLBACK")), (1, 2), "{sent:?}");
}

#[tokio::test]
async fn read_only_transactions_use_the_reads_url() {
    let database = "url = 'a'\nreads = 'b'\nrow-locks = 'update'\nisolation = 'repeatable-read'";
    let (_, sent) = made(Script::default(), database, append()).await;
    assert_eq!(sent[..2], ["CONNECT a", "SET REPEATABLE READ"]);
    assert!(
        sent.iter().any(|sent| sent.ends_with("k = 2 FOR UPDATE")),
        "{sent:?}"
    );
    let read = Call::Txn {
        ops: vec![Step::Read { key: 2 }],
    };
    let (_, sent) = made(Script::default(), database, read).await;
    assert_eq!(sent[0], "CONNECT b");
    assert!(
        sent.iter().all(|sent| !sent.contains("FOR UPDATE")),
        "{sent:?}"
    );
}

#[tokio::test]
async fn prepare_reports_invalid_settings() {
    for wrong in ["isolation = \"none; DROP TABLE x\"", "row-locks = 'all'"] {
        let database = format!("url = 'a'\n{wrong}");
        let prepared = client(Script::default(), &database).prepare().await;
        assert!(
            matches!(prepared, Err(SqlError::Misconfigured(_))),
            "{prepared:?}"
        );
    }
}
