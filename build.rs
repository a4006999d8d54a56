//! Records the commit, target and features of the build for `src/text/version.rs`. Sets
//! `cfg(can_run)` if the build can start clusters, `cfg(has_virtual_time)` if its processor allows
//! that, and `cfg(unoptimized)` if it is slow.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

fn main() {
    let var = |name: &str| env::var(name).unwrap_or_default();
    let features = var("CARGO_CFG_FEATURE");
    let features = features.split_terminator(',');
    let features: Vec<&str> = features.filter(|name| *name != "default").collect();

    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(can_run)");
    let processor = var("CARGO_CFG_TARGET_ARCH");
    let is_supported = ["x86_64", "aarch64"].contains(&processor.as_str());
    if var("CARGO_CFG_TARGET_OS") == "linux" && is_supported && features.contains(&"run") {
        println!("cargo::rustc-cfg=can_run");
    }

    println!("cargo::rustc-check-cfg=cfg(has_virtual_time)");
    if processor == "x86_64" {
        println!("cargo::rustc-cfg=has_virtual_time");
    }

    println!("cargo::rustc-check-cfg=cfg(unoptimized)");
    if var("OPT_LEVEL") == "0" {
        println!("cargo::rustc-cfg=unoptimized");
    }

    // Debug builds omit the commit hash, so that a new commit does not recompile the tests.
    let source = if var("PROFILE") == "release" {
        packaged_commit().or_else(checked_out_commit)
    } else {
        Some("debug build".to_owned())
    };
    let source = source.as_deref().unwrap_or("unknown commit");
    let target = var("TARGET");
    let features: String = features.iter().map(|name| format!(" +{name}")).collect();
    println!("cargo::rustc-env=FAULTBENCH_BUILD={source}, {target}{features}");
}

/// The commit that `cargo package` recorded. Packages do not record its date.
fn packaged_commit() -> Option<String> {
    let info = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    let (_, hash) = info.split_once(r#""sha1": ""#)?;
    hash.get(..9).map(str::to_owned)
}

/// The commit and its date.
fn checked_out_commit() -> Option<String> {
    // In a vendored copy, git would report the commit of the enclosing repository.
    if !Path::new(".git").exists() {
        return None;
    }
    // The reflog changes with every commit and checkout.
    let reflog = git(&["rev-parse", "--git-path", "logs/HEAD"])?;
    println!("cargo::rerun-if-changed={reflog}");
    git(&[
        "log",
        "-1",
        "--no-show-signature",
        "--abbrev=9",
        "--format=%h %cs",
    ])
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
