//! Checks that the hosts can heal themselves before a run, and that they are healthy afterwards.

use std::time::Duration;

use super::Hosts;
use super::host::{Host, on_each};
use super::survey::Survey;
use crate::faults::Scope;
use crate::text::shell::quote;

const DRILL_LIFETIME: Duration = Duration::from_secs(1);

impl Hosts {
    /// Checks that every host can end faults without the controller. Does not disturb the store.
    pub fn drill(&self) -> Result<(), String> {
        let description = &self.target.description;
        if description.allows_stopping() {
            on_each(&self.hosts, |host| self.check_startable(host))?;
        }
        if !description.allow.is_empty() {
            on_each(&self.hosts, |host| self.drill_on(host))?;
        }
        Ok(())
    }

    /// Checks that the store's service, program and user exist, before any fault kills the store.
    fn check_startable(&self, host: &Host) -> Result<(), String> {
        self.start_command(host.node)?;
        let require = |test: &str, name: &str, problem: &str| {
            let answer = host.ask(&format!(
                "cd /; {test} {} >/dev/null || echo no",
                quote(name)
            ))?;
            if answer.is_empty() {
                Ok(())
            } else {
                Err(format!("{host}: {name} {problem}"))
            }
        };
        if let Some(unit) = self.unit(host.node) {
            return require(
                "systemctl is-active",
                &unit,
                "is not an active service; correct `unit`",
            );
        }
        for process in self.target.description.processes(host.node) {
            let program = self.render(host.node, &process.command[0]);
            let test = if program.contains('/') { "test -x" } else { "command -v" };
            require(
                test,
                &program,
                "is not a program on this host; correct `command`",
            )?;
            if let Some(user) = &process.user {
                require(
                    "runuser true -u",
                    user,
                    "cannot run commands through runuser; correct `user`",
                )?;
            }
        }
        Ok(())
    }

    /// Starts a timer, installs short-lived rules that match no packet, and logs out and in again.
    /// The timer must survive the logout, and the rules must expire by themselves.
    fn drill_on(&self, host: &Host) -> Result<(), String> {
        if self.target.description.allows_faults_on(Scope::Links) {
            host.ask(&self.set_rules(DRILL_LIFETIME, &[]))?;
        }
        host.ask(&format!("fb_arm drill {} true", self.lifetime.as_secs()))?;
        host.disconnect();
        std::thread::sleep(DRILL_LIFETIME.mul_f64(1.1));
        let answer = host.ask(
            "if ! fb_is_armed drill; then echo killed; elif fb_table_is_active; then echo active; fi
             fb_disarm drill; fb_clear_rules",
        )?;
        match answer.as_str() {
            "" => Ok(()),
            "killed" => Err(format!(
                "{host}: background processes do not survive a logout, so the host cannot end \
                 faults by itself; add the login user to KillExcludeUsers in logind.conf"
            )),
            _ => Err(format!(
                "{host}: nftables rules did not expire when tested, so the host cannot end network \
                 faults by itself; remove partition and loss from `allow`"
            )),
        }
    }

    /// Checks that the host is back in its original state. The error lists the repair commands.
    pub(super) fn check_restored(&self, host: &Host) -> Result<(), String> {
        let survey = self.until_listens(host).and_then(|()| Survey::of(host));
        let survey = survey.map_err(|problem| {
            format!(
                "cannot confirm that a host has healed. Its faults end by themselves within {:?}; \
                 after that, check the host with `faultbench probe`. {problem}",
                self.lifetime
            )
        })?;
        let mut problems = Vec::new();
        if survey.get("own-table").is_some() {
            problems.push("rules remain: run `nft delete table inet faultbench`".to_owned());
        }
        if survey.get("stopped").is_some() {
            let pids = survey.pids().join(" ");
            problems.push(format!("the store is paused: run `kill -CONT {pids}`"));
        }
        if survey.get("socket").is_none() {
            problems.push(match self.start_command(host.node) {
                Ok(start) => format!("the store is down: run `{start}`"),
                Err(_) => "the store is down: start it again".to_owned(),
            });
        }
        if problems.is_empty() {
            Ok(())
        } else {
            Err(format!("{host}: {}", problems.join("; ")))
        }
    }
}
