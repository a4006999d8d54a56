//! Embedded client programs: the clients of built-in targets, and the skeletons for new clients.

#[cfg(can_run)]
pub mod cache;

/// Relative paths and file contents.
pub type Files = &'static [(&'static str, &'static str)];

macro_rules! embed {
    ($dir:literal, $($name:literal),+) => {
        &[$(($name, include_str!(concat!($dir, $name)))),+]
    };
}

/// The embedded files that are available to built-in targets under `{dir}`.
pub const CLIENTS: Files = embed!(
    "ready/",
    "consul_client.py",
    "couchdb_client.py",
    "json_http.py",
    "mongodb_admin.py",
    "mongodb_client.py",
    "opensearch_client.py",
    "patroni_client.py",
    "rabbitmq_streams_client.py",
    "skeleton/faultbench_client.py"
);

pub const PYTHON_SKELETON: Files = embed!("ready/skeleton/", "client.py", "faultbench_client.py");

pub const GO_SKELETON: Files = embed!(
    "ready/skeleton/",
    "client.go",
    "faultbench_client.go",
    "go.mod"
);

/// Only `get` and `put`, beside the library of [`PYTHON_SKELETON`].
pub(crate) const PYTHON_CLIENT: Files = &[
    ("client.py", include_str!("ready/skeleton/short/client.py")),
    PYTHON_SKELETON[1],
];

pub(crate) const GO_CLIENT: Files = &[
    ("client.go", include_str!("ready/skeleton/short/client.go")),
    GO_SKELETON[1],
    GO_SKELETON[2],
];

/// A working driver for a well-known engine.
pub struct Driver {
    pub files: Files,
    pub build: Option<&'static str>,
    /// Takes the place of `COMMAND` in [`DRIVER_TARGET`].
    pub command: &'static str,
    /// Takes the place of `GRAMMAR`.
    pub grammar: &'static str,
}

pub const DRIVER_TARGET: &str = include_str!("ready/driver/engine.toml.in");

pub const PYTHON_DRIVER: Driver = Driver {
    files: embed!("ready/driver/", "driver.py"),
    build: None,
    command: r#""python3", "{dir}/driver.py""#,
    grammar: r#"grammar.include = "sqlite"
grammar.dump = ["SELECT * FROM sqlite_sequence WHERE name IN ('{group}_a', '{group}_b')"]"#,
};

pub const GO_DRIVER: Driver = Driver {
    files: embed!("ready/driver/", "driver.go", "go.mod"),
    build: Some("go mod tidy && go build"),
    command: r#""{dir}/driver""#,
    grammar: r#"grammar.include = "key-value""#,
};

pub const RUST_DRIVER: Driver = Driver {
    // Cargo would leave a directory with a real Cargo.toml out of our package.
    files: &[
        ("driver.rs", include_str!("ready/driver/main.rs")),
        ("Cargo.toml", include_str!("ready/driver/Cargo.toml.in")),
    ],
    build: Some("cargo build --release"),
    command: r#""{dir}/target/release/driver""#,
    grammar: r#"grammar.include = "key-value""#,
};
