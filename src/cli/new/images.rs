//! The images for which `faultbench new target` can propose a client.

use toml::Value;

pub struct Known {
    /// Parts of the image's name, separated by spaces.
    names: &'static str,
    pub title: &'static str,
    pub port: u16,
    /// The value of `client`. `USER` and `DATABASE` stand for what the service's variables say.
    client: &'static str,
    pub workloads: &'static str,
    /// The variables that hold the user, the database and the password, most specific first.
    variables: [&'static str; 3],
    pub remark: &'static str,
}

const ANY: Known = Known {
    names: "",
    title: "",
    port: 0,
    client: "",
    workloads: "register set",
    variables: ["", "", ""],
    remark: "",
};

const SQL_REMARK: &str =
    "SQL clients need a faultbench that was built with `--features databases`.";
const REDIS_VARIABLES: [&str; 3] = ["", "", "REDIS_PASSWORD VALKEY_PASSWORD"];

/// The first match counts.
const KNOWN: [Known; 8] = [
    Known {
        names: "etcd",
        title: "etcd",
        port: 2379,
        client: r#"{ built-in = "etcd" }"#,
        workloads: "register set list-append lock watch",
        ..ANY
    },
    Known {
        names: "zookeeper",
        title: "ZooKeeper",
        port: 2181,
        client: r#"{ built-in = "zookeeper" }"#,
        ..ANY
    },
    Known {
        names: "nats",
        title: "NATS",
        port: 4222,
        client: r#"{ built-in = "nats" }"#,
        workloads: "set queue",
        remark: "The client needs JetStream, which the server's option `--js` turns on.",
        ..ANY
    },
    Known {
        names: "rabbitmq",
        title: "RabbitMQ",
        port: 5672,
        client: r#"{ built-in = "rabbitmq" }"#,
        workloads: "queue",
        variables: ["RABBITMQ_DEFAULT_USER", "", "RABBITMQ_DEFAULT_PASS"],
        ..ANY
    },
    Known {
        names: "postgres postgresql postgis pgvector timescaledb",
        title: "PostgreSQL",
        port: 5432,
        client: r#"{ postgres = "postgresql://USER@{peers}/DATABASE" }"#,
        workloads: "register set bank payments",
        variables: [
            "POSTGRES_USER POSTGRESQL_USERNAME =postgres",
            "POSTGRES_DB POSTGRESQL_DATABASE POSTGRES_USER =postgres",
            "POSTGRES_PASSWORD POSTGRES_PASSWORD_FILE POSTGRESQL_PASSWORD",
        ],
        remark: SQL_REMARK,
    },
    Known {
        names: "mysql mariadb percona",
        title: "MySQL or MariaDB",
        port: 3306,
        client: r#"{ mysql = "mysql://USER@{first}:{port}/DATABASE" }"#,
        workloads: "register set bank payments",
        variables: [
            "MARIADB_USER MYSQL_USER =root",
            "MARIADB_DATABASE MYSQL_DATABASE =mysql",
            "MARIADB_PASSWORD MYSQL_PASSWORD MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD \
             MARIADB_ROOT_PASSWORD_FILE MYSQL_ROOT_PASSWORD_FILE",
        ],
        remark: SQL_REMARK,
    },
    Known {
        names: "redis-cluster valkey-cluster",
        title: "Redis Cluster",
        port: 6379,
        client: r#"{ built-in = "redis-cluster" }"#,
        variables: REDIS_VARIABLES,
        ..ANY
    },
    Known {
        names: "redis valkey keydb",
        title: "Redis or Valkey",
        port: 6379,
        client: r#"{ redis = "redis://{first}:{port}" }"#,
        workloads: "register set counter payments",
        variables: REDIS_VARIABLES,
        ..ANY
    },
];

/// Images with one of these words are tools for a store, or another program.
const OTHER_PROGRAMS: &str = "admin backup box client commander control exporter insight operator \
                              proxy router sentinel streaming ui";

/// Recognizes an image such as `quay.io/coreos/etcd:v3.5` or `confluentinc/cp-zookeeper`.
pub fn known(image: &str) -> Option<&'static Known> {
    let name = image.split('@').next()?.rsplit('/').next()?;
    let name = format!("-{}-", name.split(':').next()?.replace('_', "-"));
    let has_any = |words: &str| words.split(' ').any(|it| name.contains(&format!("-{it}-")));
    let found = KNOWN.iter().find(|known| has_any(known.names));
    found.filter(|_| !has_any(OTHER_PROGRAMS))
}

impl Known {
    /// The lines that choose the client. `env` looks up a variable of the service. A password is
    /// only referred to, because it may come from a file that is not meant to be shared.
    pub fn client_lines<'a>(&self, env: impl Fn(&str) -> Option<&'a Value>) -> String {
        let [user, database, password] = self.variables.map(|names| {
            names.split(' ').find_map(|name| {
                let value = env(name)
                    .and_then(Value::as_str)
                    .filter(|it| !it.is_empty());
                Some((name, value.or(name.strip_prefix('='))?))
            })
        });
        let in_url = |found: Option<(&str, &str)>| {
            let text = found.unwrap_or_default().1.bytes().map(|byte| match byte {
                b'_' | b'-' | b'.' => char::from(byte).to_string(),
                _ if byte.is_ascii_alphanumeric() => char::from(byte).to_string(),
                _ => format!("%{byte:02X}"),
            });
            String::from_iter(text)
        };
        let place = format!("{}@", in_url(user));
        let client = self
            .client
            .replace("/DATABASE", &format!("/{}", in_url(database)));
        let mut lines = format!("client = {}\n", client.replacen("USER@", &place, 1));
        if let Some((name, _)) = password {
            lines += "# Before a run, set these variables as the service does.\n";
            if let Some((name, _)) = user.filter(|_| !self.client.contains("USER@")) {
                lines += &format!("login.user-env = \"{name}\"\n");
            }
            let name = name.trim_end_matches("_FILE");
            lines += &format!("login.password-env = \"{name}\"\n");
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::describe;

    #[test]
    fn images_are_recognized_by_whole_words() {
        for (image, title) in [
            ("quay.io/coreos/etcd:v3.5", Some("etcd")),
            ("localhost:5000/cp-zookeeper@sha256:00", Some("ZooKeeper")),
            ("bitnami/redis-cluster", Some("Redis Cluster")),
            ("oliver006/redis_exporter", None),
            ("postgrest/postgrest", None),
        ] {
            assert_eq!(known(image).map(|known| known.title), title, "{image}");
        }
    }

    #[test]
    fn every_proposal_is_a_valid_target_without_the_password() {
        let (dir, secret) = (tempfile::tempdir().unwrap(), Value::from("s3cret"));
        let path = dir.path().join("target.toml");
        for known in KNOWN {
            let lines = known.client_lines(|name| name.contains("PASS").then_some(&secret));
            let workloads = known.workloads.replace(' ', ",");
            let text = format!("port = 1\nworkloads = '{workloads}'\n{lines}role.db.image = 'x'");
            assert!(!text.contains("s3cret"), "{text}");
            std::fs::write(&path, text).unwrap();
            describe(&path.to_string_lossy()).unwrap();
        }
    }
}
