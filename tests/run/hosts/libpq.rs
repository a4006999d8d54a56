//! The TLS parameters of PostgreSQL URLs, with the certificates of PostgreSQL's manual.

use super::site::{NSENTER, Site};
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    tls_is_used_whenever_the_server_offers_it,
    a_root_certificate_in_the_url_is_verified,
    require_verifies_unless_the_file_turns_that_off,
    a_login_is_bound_to_its_channel,
    certificates_of_the_manual_work_or_are_refused_with_advice,
];

/// Makes certificates for the address of db1. `own` is self-signed, and the others are signed by
/// `root`: `v1` has no extensions, and `cn` has no alternative name.
const CERTIFICATES: &str = "new='openssl req -new -nodes -subj /CN=10.1.0.1'
    curve='-newkey ec -pkeyopt ec_paramgen_curve:P-256'
    openssl req -new -x509 -nodes $curve -subj /CN=root -keyout root.key -out root.pem
    $new -x509 -sha384 -keyout own.key -out own.pem
    $new $curve -keyout cn.key -out request; cp cn.key v1.key
    sign='openssl x509 -req -in request -CA root.pem -CAkey root.key -CAcreateserial'
    $sign -out v1.pem
    echo basicConstraints=CA:FALSE >extensions; $sign -extfile extensions -out cn.pem";

/// Starts a server with the certificate `name`. It takes the user `root` only over TLS, and logs
/// any attempt to log in without.
fn server(name: &str) -> Result<Site, Skipped> {
    if !cfg!(feature = "databases") {
        return skip("TLS needs --features databases");
    }
    let setup = format!(
        "host 1; {CERTIFICATES}; deploy 7000 1 <<'END'
        mkdir /run/pg; cp {name}.pem /run/pg/server.pem; cp {name}.key /run/pg/server.key
        cd /run/pg; echo secret >secret; chown -R postgres .
        as=\"setpriv --reuid=postgres $(ls -d /usr/lib/postgresql/*/bin | tail -n 1)\"
        $as/initdb --no-sync -U root --pwfile secret db
        echo hostssl all all all scram-sha-256 >db/pg_hba.conf
        $as/postgres -D db -h 0.0.0.0 -p 7000 -k '' --ssl=on --ssl_cert_file=../server.pem \
            --ssl_key_file=../server.key --dynamic_shared_memory_type=sysv\nEND"
    );
    Site::new("openssl pg_createcluster setpriv", &setup)
}

/// Writes a target file whose URL ends in `query`, and returns the command that probes it.
fn probe(site: &Site, query: &str) -> &'static str {
    let url = format!("postgresql://root:secret@{{ip}}:{{port}}/postgres?{query}");
    let client = format!("client = {{ postgres = '{url}' }}");
    site.target(&["nodes = ['db1']", NSENTER, "workloads = ['set']", &client]);
    "faultbench probe site.toml --op-timeout 10s"
}

/// Checks that the probe fails with `advice`, and does not blame the store.
#[track_caller]
fn refuses(site: &Site, query: &str, advice: &str) {
    let probe = format!("! {} >output; cat output", probe(site, query));
    site.refuses(0, &probe, advice);
    let output = site.read("output");
    assert!(
        !output.contains("not live") && !output.contains("did not start"),
        "{output}"
    );
}

fn tls_is_used_whenever_the_server_offers_it() -> Outcome {
    let site = server("v1")?;
    for query in ["", "sslmode=prefer"] {
        site.sh(probe(&site, query));
    }
    assert!(!site.read("db1.log").contains("no encryption"));
    site.sh(probe(&site, "sslmode=allow"));
    refuses(&site, "sslmode=disable", "no encryption");
    refuses(
        &site,
        "sslmode=verify-full&sslrootcert=root.pem",
        "add `-extfile FILE`",
    );
    Ok(())
}

fn a_root_certificate_in_the_url_is_verified() -> Outcome {
    let site = server("cn")?;
    for mode in ["require", "verify-ca", "verify-full"] {
        site.sh(probe(
            &site,
            &format!("sslmode={mode}&sslrootcert=root.pem"),
        ));
    }
    for query in [
        "sslmode=require&sslrootcert=own.pem",
        "sslrootcert=own.pem",
        "sslmode=verify-full",
    ] {
        refuses(&site, query, "name the certificate of the server's CA");
    }
    refuses(&site, "sslrootcert=missing.pem", "missing.pem for TLS");
    Ok(())
}

fn require_verifies_unless_the_file_turns_that_off() -> Outcome {
    let site = server("cn")?;
    refuses(&site, "sslmode=require", "set `tls.verify = false`");
    let probe = probe(&site, "sslmode=require");
    site.sh(&format!(
        "printf '[tls]\\nverify = false' >>site.toml; {probe}"
    ));
    assert!(!site.read("db1.log").contains("no encryption"));
    Ok(())
}

fn a_login_is_bound_to_its_channel() -> Outcome {
    // The certificates are signed with different algorithms and hash functions.
    for name in ["own", "cn"] {
        let site = server(name)?;
        site.sh(probe(&site, "channel_binding=require"));
    }
    Ok(())
}

fn certificates_of_the_manual_work_or_are_refused_with_advice() -> Outcome {
    let site = server("own")?;
    site.sh(probe(&site, "sslmode=verify-full&sslrootcert=own.pem"));
    refuses(
        &site,
        "sslmode=verify-full&sslrootcert=root.pem",
        "name that same certificate",
    );
    let probe = probe(&site, "sslmode=verify-full&sslrootcert=own.pem");
    let other_name = format!("printf '[tls]\\nname = \"other.test\"' >>site.toml; ! {probe}");
    site.refuses(0, &other_name, "set `tls.name`");
    Ok(())
}
