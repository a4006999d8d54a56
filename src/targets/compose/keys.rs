//! The keys of the Compose specification that faultbench does not act on.

/// Names are separated by spaces.
pub struct Keys {
    /// Keys that have no effect on a run, or only on its speed.
    pub ignored: &'static str,
    /// Keys that would change what the system does, with the reason for refusing them.
    pub refused: &'static [(&'static str, &'static str)],
}

const FLATTEN: &str = "use the output of `docker compose config`, which resolves it";
const OWN_NETWORK: &str = "faultbench builds the network itself";

pub const fn ignoring(ignored: &'static str) -> Keys {
    Keys {
        ignored,
        refused: &[],
    }
}

pub const NONE: Keys = ignoring("");

pub const TOP: Keys = Keys {
    ignored: "",
    refused: &[("include", FLATTEN), ("models", "it needs Docker's engine")],
};

pub const SERVICE: Keys = Keys {
    ignored: "logging label_file annotations attach develop platform \
              pull_policy pull_refresh_after \
              cpus cpuset cpu_count cpu_percent cpu_shares cpu_period cpu_quota cpu_rt_runtime \
              cpu_rt_period mem_limit mem_reservation mem_swappiness memswap_limit pids_limit \
              oom_kill_disable oom_score_adj blkio_config storage_opt cgroup_parent",
    refused: &[
        ("extends", FLATTEN),
        (
            "privileged devices device_cgroup_rules gpus",
            "containers get no access to the host's kernel or devices",
        ),
        (
            "network_mode pid ipc uts userns_mode cgroup",
            "each node has its own namespaces, so that faults can affect it alone",
        ),
        (
            "dns dns_opt dns_search domainname mac_address external_links sysctls",
            OWN_NETWORK,
        ),
        ("volumes_from", "list the volumes in each service"),
        ("pre_start pre_stop", "move the command into the entrypoint"),
        (
            "runtime isolation credential_spec provider models use_api_socket",
            "it needs Docker's engine",
        ),
    ],
};

/// The capabilities in `cap_add` that affect only speed.
pub const HARMLESS_CAPABILITIES: &str = "IPC_LOCK SYS_NICE SYS_RESOURCE";

/// Whether an ignored key restricts a service in Docker.
pub fn is_limit(key: &str) -> bool {
    let mut starts = "cpu mem pids_ oom_ blkio_ storage_ security_ deploy.resources".split(' ');
    starts.any(|it| key.starts_with(it))
}

pub const DEPLOY: Keys =
    ignoring("resources labels placement mode endpoint_mode update_config rollback_config");
/// Compose ignores these too.
pub const RESTART_POLICY: Keys = ignoring("delay window");
pub const DEPENDENCY: Keys = ignoring("restart");

pub const HOOK: Keys = Keys {
    ignored: "",
    refused: &[(
        "privileged working_dir environment",
        "the command runs with the service's own settings",
    )],
};

pub const MOUNT: Keys = Keys {
    ignored: "consistency",
    refused: &[("image", "mount a volume or a directory")],
};
pub const BIND_OPTIONS: Keys = ignoring("propagation selinux recursive");
pub const VOLUME_OPTIONS: Keys = Keys {
    ignored: "labels",
    refused: &[(
        "nocopy subpath",
        "a volume is mounted whole, and starts with the image's files",
    )],
};
pub const VOLUME: Keys = Keys {
    ignored: "labels external",
    refused: &[("driver_opts", "volumes are directories of the run")],
};

pub const SECRET: Keys = Keys {
    ignored: "labels",
    refused: &[(
        "environment content external driver driver_opts template_driver",
        "put the text in a file, and name it with `file`",
    )],
};
/// Compose ignores these too.
pub const SECRET_USE: Keys = ignoring("uid gid mode");

pub const NETWORK: Keys =
    ignoring("ipam driver_opts attachable external labels enable_ipv4 enable_ipv6");
pub const NETWORK_USE: Keys = Keys {
    ignored: "priority gw_priority driver_opts",
    refused: &[
        ("ipv6_address", "nodes have only IPv4 addresses"),
        ("link_local_ips mac_address interface_name", OWN_NETWORK),
    ],
};
