//! Linux support for running real clusters. This is the only module in the crate with `unsafe`.
//!
//! - `sandbox` ensures that no process outlives a run.
//! - `claim` removes the scratch files of commands that were killed.
//! - `fabric` is the network between nodes.
//! - `process`, `clock` and `disk` provide a node's processes, fake clock and virtual disk.
//! - `image` unpacks container images, `container` runs them, and `dns` resolves their names.
//! - `handover` and `terminal` connect a user's command to a running cluster.
//! - `sdk` has the library and the output files for assertions in a node's own code.
//! - `uml` boots the kernel for runs in virtual time.
//! - `processor` holds all that differs between x86-64 and Arm.
//! - `abilities` detects which features the host supports, and `machine` describes the host.

pub mod abilities;
mod activities;
mod bpf;
mod capabilities;
mod cgroup;
pub mod claim;
pub mod clock;
pub mod container;
pub mod disk;
pub mod dns;
pub mod fabric;
pub mod files;
pub mod handover;
pub mod image;
mod listener;
pub mod machine;
mod mark;
pub mod memory;
#[cfg(target_env = "gnu")]
pub mod nss;
pub(crate) mod plain_path;
pub mod process;
mod processor;
pub mod refused;
pub mod sandbox;
pub mod scratch;
pub mod sdk;
pub(crate) mod shortage;
pub mod space;
pub mod terminal;
pub mod uml;
pub mod view;
