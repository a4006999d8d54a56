#!/usr/bin/python3
"""Runs the steps of action.yml as a GitHub runner would, in a repository other than this one.

Needs PyYAML and the packages from ci/release.sh. Directories stand in for GitHub's releases, cache
and artifacts. The runner reports itself as self-hosted, so no kernel setting is changed.
With --build, it also tests the fallback to a build from source, which can take minutes.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
ACTION = yaml.safe_load((ROOT / "action.yml").read_text())
TARBALL = next(ROOT.glob("dist/*-linux.tar.gz"))
TAG = "v" + re.fullmatch(r"faultbench-(.+)-\w+-linux.tar.gz", TARBALL.name)[1]
GATE = '[[case]]\nworkload = "bank"\nnodes = 3\ntime-limit = "4s"\nseeds = "1-2"\n'


class Job:
    """Runs the action on a fresh runner. `code` is the exit code of the step that failed, or 0."""

    def __init__(self, hub, ref=TAG.rpartition(".")[0], run_id=None, attempt=1, **inputs):
        self.hub, self.temp, self.code = hub, Path(tempfile.mkdtemp(dir=hub)), 0
        self.context = {
            "github.action_repository": "owner/faultbench",
            "github.action_ref": ref,
            "github.run_id": run_id or str(time.time_ns()),
            "github.run_attempt": str(attempt),
            "runner.temp": str(self.temp),
            "runner.environment": "self-hosted",
        }
        for name, spec in ACTION["inputs"].items():
            self.context[f"inputs.{name}"] = inputs.get(name, spec["default"])
        (self.temp / "path").touch()
        for step in ACTION["runs"]["steps"]:
            if self.is_enabled(step.get("if", "True")):
                outputs = self.run(step) if "run" in step else self.use(step)
                prefix = f"steps.{step.get('id')}"
                self.context[f"{prefix}.outcome"] = "failure" if self.code else "success"
                self.context.update({f"{prefix}.outputs.{k}": v for k, v in outputs.items()})

    def is_enabled(self, condition):
        if self.code and "always()" not in condition:
            return False
        python = re.sub(r"\w+\.[\w.-]+", lambda m: repr(self.context.get(m[0], "")), condition)
        return eval(python.replace("&&", "and").replace("||", "or"), {"always": lambda: True})

    def expand(self, table):
        return {
            key: re.sub(r"\$\{\{ (\S+) }}", lambda m: self.context[m[1]], str(value))
            for key, value in table.items()
        }

    def run(self, step):
        output = self.temp / "output"
        output.write_text("")
        env = {
            **os.environ,
            **self.expand(step.get("env", {})),
            "PATH": (self.temp / "path").read_text().replace("\n", ":") + os.environ["PATH"],
            "GITHUB_ACTION_PATH": ROOT,
            "GITHUB_OUTPUT": output,
            "GITHUB_PATH": self.temp / "path",
            "GITHUB_SERVER_URL": self.hub.as_uri(),
            "GITHUB_STEP_SUMMARY": self.temp / "summary",
            "RUNNER_OS": "Linux",
            "RUNNER_TEMP": self.temp,
        }
        bash = ["bash", "-eo", "pipefail", "-c", step["run"]]
        self.code = subprocess.call(bash, cwd=self.hub / "project", env=env)
        return dict(line.split("=", 1) for line in output.read_text().splitlines())

    def use(self, step):
        args = self.expand(step["with"])
        match step["uses"].partition("@")[0]:
            case "actions/cache/restore":
                if found := sorted(self.hub.glob(args.get("restore-keys", args["key"]) + "*")):
                    shutil.copytree(found[-1], args["path"], dirs_exist_ok=True)
                    return {"cache-hit": "true"}
            case "actions/cache/save":
                shutil.copytree(args["path"], self.hub / args["key"])
            case "actions/upload-artifact":
                (self.hub / args["name"]).mkdir(exist_ok=True)
                shutil.copy(args["path"], self.hub / args["name"])
            case "actions/download-artifact":
                for artifact in self.hub.glob(args["pattern"]):
                    shutil.copytree(artifact, args["path"], dirs_exist_ok=True)
            case other:
                raise NotImplementedError(other)
        return {}


def test(hub):
    release = hub / "owner/faultbench/releases/download" / TAG
    release.mkdir(parents=True)
    shutil.copy(TARBALL, release)
    shutil.copy(ROOT / "dist/SHA256SUMS", release)
    subprocess.check_call(["git", "init", "--quiet", hub / "project"])
    (hub / "project/good.toml").write_text(GATE)
    (hub / "project/bad.toml").write_text(GATE + 'bug = "split-transfer"\n')

    job = Job(hub, gate="good.toml", args="--quiet")
    assert job.code == 0 and "steps.build.outcome" not in job.context
    assert Path(job.context["steps.gate.outputs.junit"]).exists()
    assert not (hub / "faultbench-unexpected").exists()

    assert Job(hub, merge="true").code == 254, "there are no shards to merge yet"
    for shard in "1/2", "2/2":
        assert Job(hub, gate="bad.toml", shard=shard).code == 0
    job = Job(hub, merge="true")
    assert job.code == 1 and "VIOLATION" in (job.temp / "summary").read_text()
    archive = next(hub.glob("faultbench-unexpected/*"))
    assert b"results.json" in subprocess.check_output(["tar", "tf", archive])

    options = "-w bank --nemesis kill --seeds 1 --until-fails --no-shrink --jobs 1"
    for expected in "Wrong total", "(still there)":
        job = Job(hub, campaign="raft", args=f"{options} -- --bug split-transfer --rate 500 --time-limit 2s")
        assert job.code == 1 and expected in (job.temp / "summary").read_text()

    # "Re-run failed jobs": the second shard has lost its runner, and a merge has failed without it.
    again = {"campaign": "raft", "name": "again", "run_id": "7"}
    options = "-w bank --nemesis kill --seeds 1-2 --jobs 1 -- --time-limit 4s"
    assert Job(hub, shard="1/2", args=options, **again).code == 0
    assert Job(hub, merge="true", **again).code != 0
    assert Job(hub, shard="2/2", args=options, attempt=2, **again).code == 0
    assert Job(hub, merge="true", attempt=2, **again).code != 254

    (release / "SHA256SUMS").write_text(f"{'0' * 64}  {TARBALL.name}\n")
    assert Job(hub).code == 1, "a wrong checksum must fail the job"

    if "--build" in sys.argv:
        shutil.rmtree(release)
        assert Job(hub).context["steps.build.outcome"] == "success"
        job = Job(hub, ref="main", gate="good.toml")
        assert job.code == 0 and "steps.build.outcome" not in job.context, "the build is cached"


with tempfile.TemporaryDirectory() as directory:
    test(Path(directory))
print("action.yml: all jobs ended as expected")
