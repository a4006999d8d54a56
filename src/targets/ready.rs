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
