//! No secret reaches a report, a message or a run's directory, and the store still gets each one.

use std::fs;

use crate::bug_reports::{SYSTEM, moved, shell};
use crate::lab::{Ended, Lab};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    no_error_quotes_a_secret,
    [slow]
    a_secret_in_every_input_stays_out_of_every_output,
    [nightly]
    campaigns_and_regression_tests_keep_their_secrets,
];

/// Each dummy secret begins with this.
const PLANTED: &str = "Pl4nted";

const TARGET: &str = r#"
nodes = 1
port = 8000
workloads = ["set"]
notices = "100ms"
options.password.default = "none"
options.backup.default = "none"
options.admin-token.default = "Pl4ntedDefault"
options.lock-token = { default = "fenced", choices = ["fenced", "counted"] }
env.DB_SECRET = "Pl4ntedTable"

[client.http]
url = "http://{ip}:{port}/read"
ops.add = { method = "POST", path = "/add?token=Pl4ntedClient" }
ops.read = { path = "/read" }

[[process]]
command = ["python3", "-S", "{dir}/store.py", "{password}", "{backup}", "{admin-token}",
           "{dir}/db.conf", "{dir}/.hidden"]
ready = { tcp = "{ip}:{port}" }
files."own.conf" = "login {password}"
"#;

/// Starts only with the right secrets, repeats all that it knows, and loses every element.
const STORE: &str = r#"
import os, sys
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

assert sys.argv[1].endswith('"Option') and sys.argv[2].endswith("Url@db/x")
own = os.environ.get("OWN_PASSWORD", "Pl4ntedCode")
files = [open(it).read() for it in sys.argv[4:] if os.path.exists(it)]
said = " ".join([*sys.argv[1:4], own, *files, os.environ["DB_SECRET"], os.getenv("CI_TOKEN", "")])
print("ERROR", said, file=sys.stderr, flush=True)
calls = []

class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, body: str) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body.encode())

    def do_GET(self) -> None:
        self.answer(200, "[]")

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        calls.append(self.path)
        self.answer(*((500, said) if len(calls) == 2 else (200, "")))

ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer(("", 8000), Handler).serve_forever()
"#;

const GATE: &str = r#"
[[case]]
target = "project/store.toml"
workload = "set"
rate = 20
time-limit = "1s"
with.password = ['Pl4ntedA"Option', 'Pl4ntedB"Option']
with.backup = "pg://me:Pl4ntedGateUrl@db/x"
"#;

const OPTIONS: &str = "project/store.toml --with password=Pl4nted\"Option \
                       --with backup=pg://me:Pl4ntedUrl@db/x --with lock-token=counted";

fn project() -> Result<Lab, Skipped> {
    let lab = real::lab(&["python3", "tar"])?;
    fs::create_dir(lab.path("project")).unwrap();
    for (name, text) in [
        ("store.toml", TARGET),
        ("store.py", STORE),
        ("gate.toml", GATE),
        ("db.conf", "password = Pl4ntedSettings"),
        (".hidden", "API_KEY=Pl4ntedHidden"),
        ("test.sh", "echo \"$@\"; case $1 in *Argument) exit 1; esac"),
    ] {
        fs::write(lab.path("project").join(name), text).unwrap();
    }
    shell(&lab, "chmod -R a+rX project");
    Ok(lab)
}

/// Runs a command with further variables, and searches its output and all that it has written.
fn searched(lab: &Lab, variables: &str, command: &str, code: i32) -> Ended {
    let wrapper = format!("env PATH={SYSTEM} CI_TOKEN=Pl4ntedEnvironment {variables}");
    let ended = lab.wrapped(&wrapper, &Vec::from_iter(command.split(' ')));
    assert_eq!(ended.code, Some(code), "{command}: {ended}");
    assert!(
        !ended.stdout.contains(PLANTED) && !ended.stderr.contains(PLANTED),
        "{command}: {ended}"
    );
    let search = format!(
        "grep -rail {PLANTED} . --exclude-dir=project --exclude-dir=.secrets --exclude=faultbench \
         || true; find . -iname '*{PLANTED}*' -o -path '*/.secrets/*.json' -perm /077 \
         -o -name .secrets ! -path ./store/.secrets"
    );
    assert_eq!(shell(lab, &search), "", "{command}");
    ended
}

fn a_secret_in_every_input_stays_out_of_every_output() -> Outcome {
    let lab = project()?;
    let gate = "gate project/gate.toml --jobs=2 --junit=out.xml --markdown=out.md";
    searched(&lab, "", gate, 1);
    let resumed = searched(&lab, "", &format!("{gate} --resume --json"), 1);
    assert_eq!(
        resumed.stderr.matches("reused result").count(),
        2,
        "{resumed}"
    );
    searched(&lab, "", "gate merge store/gate/gate --store=merged", 1);
    searched(&lab, "", &format!("plan {OPTIONS}"), 0);

    let test = "sh project/test.sh --api-key=Pl4ntedArgument --token Pl4ntedWord";
    searched(
        &lab,
        "",
        &format!("run {OPTIONS} --seed=1 -vv --without=disk,clock,relay -- {test}"),
        1,
    );
    shell(&lab, "echo 'A note.' >> store/latest/issue.md");
    let first = lab.latest().canonicalize().unwrap();
    searched(&lab, "", "replay", 1);
    let [edited, new] =
        ["issue.md", "issue-2.md"].map(|it| fs::read_to_string(first.join(it)).unwrap());
    assert!(
        edited.ends_with("A note.\n") && new.contains("1 of 1 replay"),
        "{new}"
    );
    for readable in ["lock-token=counted", "pg://me:{secret:backup}@db/x"] {
        assert!(new.contains(readable), "{new}");
    }
    assert!(searched(&lab, "", "logs", 0).stdout.contains("ERROR ***"));

    let lab = moved(lab)?;
    let refused = searched(&lab, "", "replay finding", 254);
    for name in ["PASSWORD", "BACKUP", "API_KEY", "TOKEN"] {
        assert!(
            refused
                .stderr
                .contains(&format!("FAULTBENCH_SECRET_{name}")),
            "{refused}"
        );
    }
    let variables = "FAULTBENCH_SECRET_BACKUP=Pl4ntedNewUrl FAULTBENCH_SECRET_TOKEN=Pl4ntedNew \
                     FAULTBENCH_SECRET_API_KEY=Pl4ntedNewArgument";
    searched(
        &lab,
        variables,
        "replay finding --with password=Pl4ntedNew\"Option",
        1,
    );
    Ok(())
}

fn campaigns_and_regression_tests_keep_their_secrets() -> Outcome {
    let lab = project()?;
    for resume in ["", " --resume"] {
        let campaign = format!(
            "campaign {OPTIONS} --nemesis=pause --seeds=1 --rate=10 --until-fails \
             --no-shrink --jobs=2 --junit=out.xml --markdown=out.md{resume} -- --time-limit=2s"
        );
        let ended = searched(&lab, "", &campaign, 1);
        assert!(!ended.stdout.contains("Not resumed"), "{ended}");
    }
    shell(
        &lab,
        "grep -q 'faultbench campaign [^<]*{secret:password}[^<]* -- ' store/gate/*/report.html",
    );
    let added = searched(&lab, "", "gate add --jobs=2 --time-limit=25s", 0);
    assert!(
        added.stderr.contains("FAULTBENCH_SECRET_PASSWORD"),
        "{added}"
    );
    searched(&lab, "", "gate gate.toml --jobs=2", 1);
    shell(&lab, "rm -r store");
    let refused = searched(&lab, "", "gate gate.toml", 254);
    assert!(
        refused.stderr.contains("FAULTBENCH_SECRET_PASSWORD"),
        "{refused}"
    );
    Ok(())
}

fn no_error_quotes_a_secret() -> Outcome {
    let lab = Lab::anywhere();
    shell(
        &lab,
        "mkdir project; echo 'with = { password = Pl4ntedFile }' > project/bad.toml",
    );
    for command in [
        "run project/bad.toml",
        "gate project/bad.toml",
        "run raft password=Pl4ntedStray",
        "run --with password:Pl4ntedColon",
        "run --plan=plan.json --with password=Pl4ntedBeside",
        "run --with reads=pg://me:Pl4ntedChoice@db",
        "run --with pg://me:Pl4ntedNameless@db",
    ] {
        searched(&lab, "", command, 254);
    }
    Ok(())
}
