//! End-to-end tests on existing hosts. Each test builds its own hosts from namespaces.
//!
//! The tests are ignored unless they run as root and the required programs are installed.

pub mod clients;
pub mod faults;
pub mod healing;
pub mod libpq;
pub mod refusals;
pub mod site;
