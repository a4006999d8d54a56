//! Finds the test commands of a target, and offers each template as a workload.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use faultbench_workloads::health;
use faultbench_workloads::suite::{Prefix, Suite, TestCommand, is_suite};

use super::{ClientKind, Description};
use crate::plan::Setting;
use crate::plan::program::TestProgram;
use crate::text::clip::escaped;

/// The most commands of one template.
pub const COMMANDS_MAX: usize = 1_000;
/// Files and directories with this prefix are no commands and no templates.
const HELPER: &str = "helper_";

/// Collects the commands of each template, by its directory.
#[derive(Default)]
pub struct Templates(BTreeMap<String, Suite>);

/// The names in a directory, in order, without helpers and hidden files.
pub fn entries(dir: &Path) -> Vec<String> {
    let all = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut names = Vec::from_iter(all.map(|it| it.file_name().to_string_lossy().into_owned()));
    names.retain(|name| !name.starts_with('.') && !name.starts_with(HELPER));
    names.sort();
    names
}

impl Templates {
    /// Adds the file `name` of the template `dir`, which is at `file` on this machine. `node` is
    /// the node whose container has it.
    pub fn add(
        &mut self,
        (dir, name): (&str, &str),
        file: &Path,
        node: Option<&str>,
    ) -> Result<(), String> {
        let path = format!("{dir}/{name}");
        if escaped(&path) != path {
            return Err(format!(
                "{} has a control character; rename it",
                escaped(&path)
            ));
        }
        if file.is_dir() {
            return Ok(());
        }
        let (is_command, is_executable) = (Prefix::of(name).is_some(), is_executable(file));
        if !is_command && !is_executable {
            return Ok(());
        }
        if !is_executable {
            return Err(format!(
                "the test command {path} is not executable; use chmod +x"
            ));
        }
        let suite = self.0.entry(dir.to_owned()).or_insert_with(|| Suite {
            dir: dir.to_owned(),
            commands: Vec::new(),
            serves: None,
            ignored: Vec::new(),
        });
        let nodes = Vec::from_iter(node.map(str::to_owned));
        match suite.commands.iter_mut().find(|it| it.name == name) {
            Some(command) => command.nodes.extend(nodes),
            None if is_command => suite.commands.push(TestCommand {
                name: name.to_owned(),
                nodes,
            }),
            None if suite.ignored.iter().any(|it| it == name) => {}
            None => suite.ignored.push(name.to_owned()),
        }
        if suite.commands.len() + suite.ignored.len() > COMMANDS_MAX {
            return Err(format!("{dir} has over {COMMANDS_MAX} commands; split it"));
        }
        Ok(())
    }

    /// Leaves out the directories without commands, unless there are no others.
    pub fn finish(self) -> Result<Vec<Suite>, String> {
        let mut suites = Vec::from_iter(self.0.into_values());
        if suites.iter().any(|it| !it.commands.is_empty()) {
            suites.retain(|it| !it.commands.is_empty());
        }
        suites.iter().try_for_each(|it| it.build().map(drop))?;
        Ok(suites)
    }
}

fn is_executable(file: &Path) -> bool {
    #[cfg(unix)]
    return (file.metadata())
        .is_ok_and(|it| std::os::unix::fs::MetadataExt::mode(&it) & 0o111 != 0);
    #[cfg(not(unix))]
    file.is_file()
}

impl Description {
    /// Reads the directory `tests`, which is a template or has templates.
    pub(super) fn read_tests(&mut self) -> Result<(), String> {
        let Some(tests) = &self.tests else {
            return Ok(());
        };
        if self.has_hosts() {
            return Err("`tests` needs a local cluster, not existing hosts".to_owned());
        }
        let top = self.dir.join(tests).canonicalize();
        let top = top.map_err(|error| format!("`tests`: {}: {error}", tests.display()))?;
        let names = entries(&top);
        let dirs: Vec<PathBuf> = match names.iter().any(|name| Prefix::of(name).is_some()) {
            true => vec![top],
            false => names.iter().map(|name| top.join(name)).collect(),
        };
        let mut templates = Templates::default();
        for dir in dirs {
            for name in entries(&dir) {
                templates.add((&dir.to_string_lossy(), &name), &dir.join(&name), None)?;
            }
        }
        let mut suites = templates.finish()?;
        if suites.is_empty() {
            return Err(format!(
                "`tests`: {} has no test command; expected a directory with executable files such \
                 as parallel_driver_write",
                tests.display()
            ));
        }
        (suites.iter_mut()).for_each(|it| it.serves.clone_from(&self.serves));
        self.add_suites(suites);
        Ok(())
    }

    pub fn suite_named(&self, workload: &str) -> Option<&Suite> {
        self.suites.iter().find(|it| it.name() == workload)
    }

    /// Whether its images must be searched for the suites that a run of this workload may use.
    pub fn may_have_suites_for(&self, workload: Option<&str>) -> bool {
        let is_wanted = workload.map_or(self.client == ClientKind::Health, is_suite);
        is_wanted && self.tests.is_none() && self.has_containers()
    }

    /// The roles that hold drivers become exempt from faults, if that leaves others.
    pub fn add_suites(&mut self, suites: Vec<Suite>) {
        let commands = suites.iter().flat_map(|suite| &suite.commands);
        let drivers = commands.filter(|it| it.is(Prefix::is_driver));
        let holders = Vec::from_iter(drivers.flat_map(|it| &it.nodes));
        let roles = self.layout.iter().filter(|it| holders.contains(&&it.name));
        let roles = Vec::from_iter(roles.map(|it| it.role.clone()));
        let mut others = self.layout.iter().filter(|it| !roles.contains(&it.role));
        if others.any(|it| !it.once && it.exempt != Some(true)) {
            for kind in self.layout.iter_mut().filter(|it| roles.contains(&it.role)) {
                kind.exempt.get_or_insert(true);
            }
        }
        if !suites.is_empty() && self.client == ClientKind::Health {
            self.workloads.retain(|name| name != health::NAME);
        }
        self.workloads.extend(suites.iter().map(Suite::name));
        self.suites.extend(suites);
    }

    /// Makes the user's test program the only workload.
    pub(crate) fn take_program(&mut self, target: &str) {
        let suite = Suite {
            serves: self.serves.clone(),
            ..TestProgram::suite()
        };
        // The other checks look at the data of a built-in client.
        let is_users = !crate::targets::is_built_in(target);
        self.check.retain(|it| is_users && !it.command.is_empty());
        self.has_program = true;
        self.workloads = vec![suite.name()];
        self.suites = vec![suite];
    }

    /// Takes from a plan what was found in the images when it was made.
    pub(crate) fn follow_suite(&mut self, setting: &Setting) {
        if setting.program.is_some() {
            self.take_program(&setting.target);
        }
        if setting.suite.as_ref().is_some_and(Suite::is_in_containers) {
            self.workloads.push(setting.workload.clone());
            for kind in &mut self.layout {
                let role = setting.roles.iter().find(|role| role.name == kind.role);
                kind.exempt = role.map(|role| role.exempt);
            }
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn read(files: &[(&str, u32)]) -> Result<Description, String> {
        let dir = tempfile::tempdir().unwrap();
        for (name, mode) in files {
            let file = dir.path().join("tests").join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, "").unwrap();
            fs::set_permissions(file, fs::Permissions::from_mode(*mode)).unwrap();
        }
        let text = "nodes = 1\ntests = 'tests'\n[[process]]\ncommand = ['app']";
        Description::parse(text, "app", dir.path().to_owned())
    }

    #[test]
    fn a_folder_of_suites_has_a_workload_for_each() {
        let files = [
            "a/anytime_x",
            "a/helper_y",
            "a/paralel_driver_z",
            "b/serial_driver_x",
        ];
        let target = read(&files.map(|name| (name, 0o755))).unwrap();
        assert_eq!(target.workloads, ["suite-a", "suite-b"]);
        assert_eq!(target.suites[0].ignored, ["paralel_driver_z"]);
        let flat = read(&[("anytime_x", 0o755), ("notes.txt", 0o644)]).unwrap();
        assert_eq!(flat.workloads, ["suite-tests"]);
    }

    #[test]
    fn a_suite_that_cannot_run_is_refused() {
        for (file, expected) in [
            (("anytime_x", 0o644), "use chmod +x"),
            (("first_x", 0o755), "no command to run beside the faults"),
            (("test.sh", 0o755), "has no test command"),
            (("anytime_\u{1b}", 0o755), "control character"),
        ] {
            let problem = read(&[file]).unwrap_err();
            assert!(problem.contains(expected), "{problem}");
        }
    }
}
