//! The documented types of `faultbench`.

use faultbench::{Exit, Limits};

enums! {
    Exit { Valid, Safety, Unknown, Liveness, Coverage, Usage, Harness }
}

structs! {
    Limits { wall, bytes, examples }
}

#[cfg(target_os = "linux")]
structs! {
    faultbench::Judged { plan, results, history, trace }
}
