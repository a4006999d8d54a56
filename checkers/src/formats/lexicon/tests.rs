//! Names and words are known in their usual spellings.

use super::*;

#[test]
fn names_ignore_case_and_separators() {
    for name in ["ClientId", "client_id", "clientId", "CLIENT-ID"] {
        assert_eq!(plain(name), "clientid");
    }
    assert_eq!(Meaning::of("INVOKE"), Some(Meaning::Invoke));
    assert_eq!(numbered("client-3"), Some(3));
    assert_eq!(numbered("3.0"), Some(3));
    assert_eq!(numbered("n3"), None);
    assert_eq!(process(&Value::str("w")), process(&Value::keyword("w")));
    assert_ne!(process(&Value::str("w")), process(&Value::str("x")));
}

#[test]
fn tables_are_in_the_order_of_their_types() {
    assert!(Role::all().enumerate().all(|(n, role)| role as usize == n));
    let mut meanings = Meaning::NAMES.into_iter().enumerate();
    assert!(meanings.all(|(n, (meaning, _))| meaning as usize == n));
}

#[test]
fn names_are_understood_by_their_parts() {
    for name in ["invoke_ns", "StartedAt", "t_start", "callTimeMs"] {
        assert!(Role::Start.fits(name) && !Role::End.fits(name), "{name}");
    }
    for name in ["latency_ms", "HostName", "request_id", "stack-trace"] {
        assert!(is_incidental(name), "{name}");
    }
    for name in ["id", "account_id", "version", "ms"] {
        assert!(!is_incidental(name), "{name}");
    }
    assert_eq!(Meaning::of("leader not found"), None);
    assert_eq!(Meaning::of("keyspace a not found"), None);
    for error in ["rpc: key not found", "key x does not exist"] {
        assert_eq!(Meaning::of(error), Some(Meaning::Absent), "{error}");
    }
}
