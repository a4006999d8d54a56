//! The paths and names that earlier versions offered. Nothing in this crate uses them.
//!
//! [`root`] is re-exported by the crate, and each other module here by its namesake.

/// Defines `$old` as a deprecated name for a type.
macro_rules! renamed {
    ($old:ident $(<$life:lifetime>)? => $new:ty) => {
        #[doc(hidden)]
        #[deprecated = concat!("renamed to `", stringify!($new), "`")]
        pub type $old $(<$life>)? = $new;
    };
}

#[cfg(can_run)]
pub mod disk;
mod known;
#[cfg(can_run)]
pub mod pool;
#[cfg(can_run)]
pub mod reruns;
pub mod shrink;
pub mod testbed;

pub mod root {
    #[cfg(can_run)]
    pub use crate::backend::{cluster, maelstrom};
    pub use crate::faults::skew;
    pub use crate::report::{fixture, serve};
    #[cfg(can_run)]
    pub use crate::series::compare;
    pub use crate::series::probe;
    pub use crate::text::{log, shell, version};
    pub use crate::verdict::{analysis, explanation, glossary, results, run_dir as store};

    #[cfg(can_run)]
    pub mod execute {
        pub use crate::backend::guest::inside as guest;
        pub use crate::backend::{Options, ProgressOf, guest as virtual_time};

        use crate::backend::lifecycle::Running;
        use crate::verdict::results::Results;

        /// Runs a plan, and saves the run with its page.
        pub fn execute(plan: crate::plan::Plan, options: &Options) -> Result<Results, String> {
            let (_, stop) = crate::runner::stop::stop_pair();
            let judged = Running::new(plan, None, options, &stop).execute();
            judged
                .map_err(|error| error.to_string())?
                .keep(&options.store)
        }
    }

    #[cfg(can_run)]
    pub mod simulation {
        pub use crate::backend::lifecycle as judged;
        pub use crate::backend::simulation::*;
        pub use crate::compat::pool;
    }

    pub mod gate {
        #[cfg(can_run)]
        pub use crate::series::campaign;
        pub use crate::series::gate::*;
        pub use crate::series::service;

        #[cfg(can_run)]
        pub mod conduct {
            pub use crate::series::Ran;
            pub use crate::series::gate::conduct::*;
            renamed!(Ended<'a> => GateEvent<'a>);
            renamed!(Conduct<'a> => GateRun<'a>);
        }

        pub mod record {
            pub use crate::series::record::*;
            pub use crate::text::shell::{command, quote};
        }
    }

    pub mod node {
        pub use crate::topology::node::*;

        /// Prepared a process for Maelstrom nodes. Their plans now name them from `n0` unasked.
        #[deprecated = "no longer needed; `NodeId(0)` stays `n1`, and `n0` is `NodeId::numbered(0)`"]
        pub fn number_from_zero() {}
    }

    pub mod link {
        pub use crate::faults::link::*;

        pub mod impositions {
            pub use crate::faults::link::impositions::*;
            renamed!(Impositions => ActiveConditions);
        }
    }

    #[cfg(can_run)]
    pub mod outcome {
        pub use crate::backend::outcome::*;
        renamed!(Ran => FinishedRun);

        use crate::verdict::results::Results;
        use crate::verdict::run_dir::RunDir;

        /// Writes the results and the page to the run directory.
        pub fn keep(
            dir: &RunDir,
            mut results: Results,
            _: crate::report::html::survey::Survey,
        ) -> Result<Results, String> {
            save(dir, &mut results)?;
            let page = crate::report::html::write_run_page(dir, &results);
            page.map(|()| results).map_err(|error| error.to_string())
        }
    }

    pub mod shrink {
        pub use crate::plan::edit as smaller;
        #[cfg(can_run)]
        pub use crate::report::{shrinking as progress, shrunk as report};
        pub use crate::series::shrink::*;
    }

    pub mod trouble {
        pub use crate::faults::disk_fault::*;
        renamed!(Trouble => DiskFault);
    }
}

pub mod faults {
    renamed!(Strikes => crate::faults::Scope);

    pub mod whom {
        pub use crate::faults::selector::*;
        renamed!(Whom => NodeSelector);
        renamed!(Struck => SelectedNodes);
    }
}

impl crate::series::gate::file::Case {
    /// An option's value, or `None` if the case uses the default.
    #[deprecated = "use the field `spec`"]
    pub fn option(&self, name: &str) -> Option<&str> {
        let flag = format!("--{name}=");
        self.args.iter().find_map(|arg| arg.strip_prefix(&flag))
    }
}

pub mod choice {
    renamed!(Choice => crate::faults::choice::NodeChoice);
}

pub mod plan {
    pub use crate::seed;
    pub use faultbench_workloads::health::NAME as HEALTH;
}

pub mod origin {
    renamed!(Maker => crate::plan::origin::AssignedClient);
}

pub mod schedule {
    renamed!(Rhythm => crate::plan::schedule::FaultTiming);
}

pub mod runner {
    renamed!(Scene => crate::runner::RunContext);
    renamed!(Parts => crate::runner::RunInputs);
}

pub mod targets {
    pub mod seat {
        pub use crate::targets::location::*;
        renamed!(Seat => ClientLocation);
    }
}

pub mod description {
    renamed!(Seating => crate::targets::description::ClientPlacement);
}

pub mod verdict {
    renamed!(Findings<'a> => crate::verdict::VerdictInputs<'a>);
}

#[cfg(can_run)]
pub mod fabric {
    renamed!(Choice => crate::host::fabric::FabricChoice);
}

#[cfg(can_run)]
pub mod sandbox {
    renamed!(KeptBy => crate::host::sandbox::ProcessTracking);
}

#[cfg(can_run)]
impl crate::host::disk::Health {
    /// Whether no fault is active.
    #[deprecated = "use `is_failing`, which ignores the faults that cause no errors"]
    pub fn is_good(&self) -> bool {
        self.fault().is_none()
    }
}

pub mod report {
    #[cfg(can_run)]
    pub use crate::report::shrinking as reruns;
    pub use crate::verdict::sentence;
}

pub mod html {
    renamed!(Story<'a> => crate::report::html::PageContent<'a>);
}

pub mod text {
    use crate::verdict::Exit;
    pub use crate::verdict::sentence::{of_history as says, of_run as sentence};

    #[deprecated = "moved to `Exit::tally`"]
    pub fn tally(exits: &[Exit]) -> String {
        Exit::tally(exits)
    }
}

#[cfg(can_run)]
impl crate::Judged {
    /// Saves the run, with its page, to an ordinary run directory.
    pub fn keep(mut self, store: &std::path::Path) -> Result<root::results::Results, String> {
        let dir = self.save(store)?;
        let page = crate::report::html::write_run_page(&dir, &self.results);
        page.map(|()| self.results)
            .map_err(|error| error.to_string())
    }
}

#[cfg(can_run)]
pub mod maelstrom {
    use std::path::Path;

    use crate::backend::Options;
    use crate::backend::maelstrom::options::Output;
    use crate::plan::Plan;
    use crate::text::log::RunLog;
    use crate::verdict::results::Results;
    use crate::verdict::run_dir::{RunDir, cannot_write};

    /// Whether a plan file is for Maelstrom nodes. Their names no longer need preparation.
    pub fn adopt_names(plan: &Path) -> bool {
        plan.is_file() && Plan::load(plan).is_ok_and(|plan| plan.setting.is_maelstrom())
    }

    pub fn run(
        plan: &Plan,
        store: &Path,
        limits: crate::Limits,
        log: &RunLog,
        messages: Output,
    ) -> Result<Results, String> {
        let options = Options {
            store: store.to_owned(),
            log: log.clone(),
            limits,
            messages,
            ..Options::default()
        };
        super::root::execute::execute(plan.clone(), &options)
    }

    /// Reruns a shrunk plan, and adds its messages to the page of the `original` run. Also returns
    /// them as text.
    #[deprecated = "use `report::html::messages::add_smallest`"]
    pub fn show_smallest(plan: &Plan, original: &Path) -> Result<String, String> {
        let original = RunDir::open(original);
        let store = original.scratch();
        let limits = crate::Limits::default();
        let rerun = run(plan, &store, limits, &RunLog::default(), Output::default())?;
        let text = crate::report::html::messages::add_smallest(&original, &rerun);
        std::fs::remove_dir_all(&store).map_err(|error| cannot_write(&store, &error))?;
        text.map_err(|error| error.to_string())
    }
}

#[cfg(can_run)]
pub mod campaign_findings {
    use crate::series::campaign::outcome::findings;
    use crate::series::record::Record;
    use crate::verdict::results::Results;

    /// The signature and the description of each thing that went wrong, the main one first.
    #[deprecated = "use `Results::symptoms`"]
    pub fn symptoms(run: &Record, results: Option<&Results>) -> Vec<(String, String)> {
        let all = findings::symptoms(run, results).into_iter();
        all.map(|it| (it.to_string(), findings::describe(&it, run, results)))
            .collect()
    }
}

#[cfg(can_run)]
pub mod node_log {
    use std::path::PathBuf;

    use crate::backend::cluster::log;

    #[deprecated = "use `failure_lines_since`"]
    pub fn failure_excerpt_since(logs: &[PathBuf; 2], starts: [u64; 2]) -> String {
        log::quoted(log::failure_lines_since(logs, starts))
    }

    #[deprecated = "use `panic_lines`"]
    pub fn panic_excerpt(logs: &[PathBuf; 2], starts: [u64; 2]) -> Option<String> {
        log::panic_lines(logs, starts).map(log::quoted)
    }

    #[deprecated = "use `Results::symptoms`"]
    pub fn unquoted(message: &str) -> Vec<&str> {
        message.split(log::QUOTE).skip(1).collect()
    }
}

pub mod coverage {
    pub fn problems(findings: &crate::verdict::VerdictInputs<'_>) -> Vec<String> {
        crate::verdict::coverage::part(findings).problems
    }
}

pub mod markup {
    /// Escapes text for HTML elements and quoted attributes.
    pub fn escape(text: &str) -> String {
        maud::html! { (text) }.0.replace('\'', "&#39;")
    }

    /// Replaces each `{{name}}` in the template.
    pub fn fill(template: &str, part: impl Fn(&str) -> String) -> String {
        let mut pieces = template.split("{{");
        let first = pieces.next().unwrap_or_default().to_owned();
        pieces.fold(first, |out, piece| match piece.split_once("}}") {
            Some((name, rest)) => out + &part(name) + rest,
            None => out + "{{" + piece,
        })
    }
}

#[cfg(can_run)]
impl crate::plan::Setting {
    /// Whether every run of a plan gives the same history.
    pub fn is_deterministic(&self) -> bool {
        crate::backend::of(self).repeats()
    }
}

impl crate::plan::Setting {
    #[deprecated = "use `Workload::driver`"]
    pub fn checks_only_health(&self) -> bool {
        self.workload()
            .is_ok_and(|it| it.driver() == faultbench_workloads::Driver::HealthCheck)
    }

    #[deprecated = "use `Workload::driver`"]
    pub fn has_client(&self) -> bool {
        self.workload().map_or(true, |it| {
            it.driver() == faultbench_workloads::Driver::Client
        })
    }
}
