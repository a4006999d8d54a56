#!/usr/bin/env python3
"""Tests `--on kubernetes` on a real cluster. Names of checks as arguments select only those.

    ci/kubernetes/cluster.sh ci/kubernetes/check.py
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

ON = ["--on=kubernetes", "--worker-image=faultbench:test", "--workers=2"]
PATIENCE_S = 600

BROKEN = """
[[case]]
workload = "bank"
bug = "split-transfer"
nodes = 3
time-limit = "3s"
seeds = "1-2"
"""
CORRECT = """
[[case]]
workload = "set"
nodes = 3
time-limit = "3s"
seeds = "1-10"
"""
WITH_SECRET = """
[[case]]
target = "quorum"
workload = "register"
consistency = "read-your-writes"
time-limit = "3s"
with = "r={secret:reads}"
"""
CAMPAIGN = ["campaign", "raft", "--workload=bank", "--no-shrink", "--time-limit=60s"]
PLANTED = ["--", "--bug=split-transfer", "--nodes=3"]


def kubectl(*args: str, text: str | None = None) -> str:
    return subprocess.check_output(["kubectl", *args], input=text, text=True)


def objects(kinds: str) -> list[Any]:
    selector = "--selector=app.kubernetes.io/name=faultbench"
    return list(json.loads(kubectl("get", kinds, selector, "--output=json"))["items"])


def wait_until(what: str, is_so: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not is_so():
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(0.5)


def start(*args: str) -> subprocess.Popen[str]:
    pipe = subprocess.PIPE
    return subprocess.Popen(["faultbench", *args], text=True, stdout=pipe, stderr=pipe)


def finish(process: subprocess.Popen[str], code: int, said: str = "") -> str:
    out, err = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == code and said in err, f"exit code {process.returncode}\n{err}\n{out[:3000]}"
    return out


def gate(text: str, *args: str) -> subprocess.Popen[str]:
    Path("gate.toml").write_text(text)
    return start("gate", "gate.toml", "--json", *args)


def runs(report: str) -> list[Any]:
    return [run for case in json.loads(report)["cases"] for run in case["runs"]]


def assert_findings_arrived(report: str) -> None:
    """Both runs of the broken store have failed, and their histories show it on this machine."""
    failed = [run for run in runs(report) if run["exit_code"] == 1]
    assert len(failed) == 2, report
    for run in failed:
        assert "Wrong total" in finish(start("check", run["dir"]), 1)
        assert not Path(run["dir"], "incomplete.txt").exists()


def pod_with_a_finding() -> str:
    def names() -> list[str]:
        running = [it["metadata"]["name"] for it in objects("pods") if it["status"]["phase"] == "Running"]
        return [name for name in running if "faultbench-run " in kubectl("logs", name)]

    wait_until("a finding", names)
    return names()[0]


def detach(process: subprocess.Popen[str]) -> None:
    wait_until("the job", lambda: list(Path("store/gate").glob("*/kubernetes")))
    process.terminate()
    process.communicate()


def wait_for_the_job() -> None:
    kubectl("wait", "job", "--all", "--for=condition=Complete", f"--timeout={PATIENCE_S}s")


def enforce(profile: str) -> None:
    namespace = kubectl("config", "view", "--minify", "--output=jsonpath={..namespace}")
    kubectl("label", "namespace", namespace, f"pod-security.kubernetes.io/enforce={profile}")


def check_gate() -> None:
    """Under the strictest profile, a gate has its local results. Its job leaves nothing behind."""
    enforce("restricted")
    here = finish(gate(BROKEN + CORRECT, "--results-dir=here"), 1)
    there = finish(gate(BROKEN + CORRECT, *ON), 1)
    assert [run["exit_code"] for run in runs(there)] == [run["exit_code"] for run in runs(here)]
    assert_findings_arrived(there)
    finish(start("replay", "latest"), 1)
    kubectl("delete", "job", objects("jobs")[0]["metadata"]["name"])
    wait_until("the job's objects to go", lambda: not objects("pods,configmaps"))


def check_campaign() -> None:
    """A campaign that ends while nobody follows it has its local verdict, and keeps to its limits."""
    assert "Wrong total" in finish(start(*CAMPAIGN, "--until-fails", "--results-dir=here", *PLANTED), 1)
    command = [*CAMPAIGN, *ON, "--privileged", "--cpus=1", "--memory=400Mi"]
    detach(start(*command, *PLANTED))
    wait_for_the_job()
    finish(start(*command, "--resume"), 254, "submitted with other options")
    assert "Wrong total" in finish(start(*command, "--resume", *PLANTED), 1, "has ended")
    assert list(Path("store").glob("raft-bank/*/history.jsonl"))
    assert len(objects("jobs")) == 1 and "OOMKilled" not in json.dumps(objects("pods"))


def check_deleted_pod() -> None:
    process = gate(BROKEN + CORRECT, *ON)
    kubectl("delete", "pod", pod_with_a_finding())
    assert_findings_arrived(finish(process, 1))
    assert objects("jobs")[0]["status"]["failed"] == 1


def check_claim() -> None:
    """With a claim, a finding outlives its pod even if nobody follows the job."""
    volume = tempfile.mkdtemp(dir=".")
    os.chmod(volume, 0o777)
    spec = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
    size = {"storage": "1Gi"}
    kinds: dict[str, Any] = {
        "PersistentVolume": {"capacity": size, "hostPath": {"path": os.path.abspath(volume)}},
        "PersistentVolumeClaim": {"resources": {"requests": size}},
    }
    for kind, more in kinds.items():
        manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": "runs"}, "spec": spec | more}
        kubectl("create", "--filename=-", text=json.dumps(manifest))
    detach(gate(BROKEN + CORRECT, *ON, "--claim=runs"))
    kubectl("delete", "pod", pod_with_a_finding())
    wait_for_the_job()
    assert_findings_arrived(finish(gate(BROKEN + CORRECT, *ON, "--claim=runs", "--resume"), 1))
    assert len(list(Path(volume).glob("*/*/raft-bank/2*"))) == 2, "a run was repeated"


def check_resume() -> None:
    """An open-ended gate that has ended is reported, and not submitted again."""
    text, args = BROKEN + CORRECT.replace("1-10", "1-"), [*ON, "--time-limit=20s"]
    detach(gate(text, *args))
    wait_for_the_job()
    assert_findings_arrived(finish(gate(text, *args, "--resume"), 1, "has ended"))
    assert len(objects("jobs")) == 1


def check_changes() -> None:
    """A resumed gate gets its new seeds, finds its namespace, and counts no pass of another image."""
    two, three = CORRECT.replace("1-10", "1-2"), CORRECT.replace("1-10", "1-3")
    detach(gate(two, *ON))
    kubectl("config", "set-context", "--current", "--namespace=default")
    finish(gate(two, *ON, "--resume"), 254, "is in the namespace changes")
    kubectl("config", "set-context", "--current", "--namespace=changes")
    assert len(runs(finish(gate(three, *ON, "--resume"), 0))) == 3
    other = ["--on=kubernetes", "--worker-image=docker.io/library/faultbench:test", "--workers=1"]
    finish(gate(two, *other, "--resume"), 0, "Not resumed")
    assert len(objects("jobs")) == 3


def check_files() -> None:
    """The known findings travel with the job, and a plan that the image lacks is named."""
    Path("known.toml").write_text("[[known]]\nsymptoms = ['wrong-total']\nfaults = []\nwhy = 'planted'")
    assert_findings_arrived(finish(gate(BROKEN, *ON, "--known=known.toml", "--keep"), 0))
    Path("plan.json").write_text(finish(start("plan", "--time-limit=1s"), 0))
    finish(gate("[[case]]\nplan = 'plan.json'", *ON), 254, "plan.json: cannot open it")


def check_secret() -> None:
    """A secret reaches the workers, is in no ConfigMap, and goes with its job."""
    enforce("restricted")
    os.environ["FAULTBENCH_SECRET_READS"] = value = "0000000000002"
    assert len(runs(finish(gate(WITH_SECRET, *ON), 0))) == 1
    del os.environ["FAULTBENCH_SECRET_READS"]
    assert len(objects("secrets")) == 1 and value not in json.dumps(objects("jobs,configmaps"))
    kubectl("delete", "job", objects("jobs")[0]["metadata"]["name"])
    wait_until("the job's objects to go", lambda: not objects("pods,configmaps,secrets"))


def check_lost_log() -> None:
    """An open-ended gate does not pass if a finished pod is gone before its log was read."""
    text, args = CORRECT.replace("1-10", "1-"), [*ON, "--time-limit=5s"]
    detach(gate(text, *args))
    wait_for_the_job()
    kubectl("delete", "pod", objects("pods")[0]["metadata"]["name"])
    finish(gate(text, *args, "--resume"), 4, "results may be missing from 1 of 2 shards")


def check_memory() -> None:
    process = gate(BROKEN + CORRECT, *ON, "--memory=400Mi")
    hog = subprocess.run(["kubectl", "exec", pod_with_a_finding(), "--", "tail", "/dev/zero"])
    assert hog.returncode == 128 + signal.SIGKILL
    assert_findings_arrived(finish(process, 1))
    # A worker that can never finish gives no verdict, and the store is not blamed.
    process = gate(CORRECT, *ON, "--memory=12Mi")
    out, err = process.communicate(timeout=PATIENCE_S)
    assert process.returncode in (4, 255) and "out of memory" in out + err, (process.returncode, out, err)


def check_deadline() -> None:
    process = gate(BROKEN + CORRECT.replace("1-10", "1-1000"), *ON, "--deadline=30s")
    assert_findings_arrived(finish(process, 1, "raise --deadline"))


def assert_refused(cause: str, *args: str) -> None:
    began = time.monotonic()
    finish(gate(CORRECT, *args), 254, cause)
    assert time.monotonic() - began < 60
    wait_until("the job's objects to go", lambda: not objects("jobs,pods,configmaps"))


def check_image() -> None:
    image = "localhost/typo"
    assert_refused(f"cannot get the image `{image}`", "--on=kubernetes", f"--worker-image={image}")


def check_quota() -> None:
    kubectl("create", "quota", "small", "--hard=limits.memory=100Mi")
    assert_refused("exceeded quota: small", *ON, "--memory=1Gi")


def check_pod_security() -> None:
    enforce("baseline")
    assert_refused('violates PodSecurity "baseline', *ON, "--privileged")


def main() -> int:
    checks = {name.removeprefix("check_"): it for name, it in globals().items() if name.startswith("check_")}
    unknown = set(sys.argv[1:]) - set(checks)
    if unknown:
        sys.exit(f"there is no check {unknown.pop()}; choose from {', '.join(checks)}")
    failures = 0
    for name in sys.argv[1:] or checks:
        namespace, began, result = name.replace("_", "-"), time.monotonic(), "passed"
        kubectl("create", "namespace", namespace)
        kubectl("config", "set-context", "--current", f"--namespace={namespace}")
        with tempfile.TemporaryDirectory() as work:
            os.chdir(work)
            try:
                checks[name]()
            except (AssertionError, subprocess.SubprocessError):
                traceback.print_exc()
                failures, result = failures + 1, "FAILED"
            kubectl("delete", "jobs", "--all", "--cascade=foreground")
            os.chdir("/")
        print(f"{name}: {result} in {time.monotonic() - began:.0f} s", flush=True)
    return min(failures, 1)


if __name__ == "__main__":
    sys.exit(main())
