"""Tests that zoo.py accepts a known flaw of a fixed version only in the runs that can have it."""

import tempfile
import tomllib
import unittest
from pathlib import Path

import zoo

SERVERS = tomllib.loads((zoo.HERE / "zoo.toml").read_text())["server"]
ETCD = next(it for it in SERVERS if it["name"] == "etcd-3.5.16")
HELD = '"what": "delay=1ms, before sync of etcd/member/snap/db.tmp"'
DURING = "starting defragment\nelected\napplying snapshot\nfinished defragment\n"
AFTER = "starting defragment\nfinished defragment\napplying snapshot\n"


def is_accepted(*runs, signature="lost"):
    return zoo.is_accepted(ETCD, {"signature": signature, "runs": runs})


class Accepted(unittest.TestCase):
    def stored(self, results, log):
        run = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (run / "results.json").write_text(results)
        (run / "nodes/n3").mkdir(parents=True)
        (run / "nodes/n3/stderr.log").write_text(log)
        return {"dir": str(run), "promised": True}

    def test_a_flaw_needs_its_symptom_its_fault_and_its_log(self):
        self.assertTrue(is_accepted(self.stored(HELD, DURING)))
        self.assertFalse(is_accepted(self.stored(HELD, DURING), signature="stale"))
        self.assertFalse(is_accepted(self.stored('"what": "kill n3"', DURING)))
        self.assertFalse(is_accepted(self.stored(HELD, AFTER)))

    def test_each_run_that_broke_a_promise_must_be_explained(self):
        known = self.stored(HELD, DURING)
        other = self.stored("", "")
        self.assertFalse(is_accepted(known, other))
        self.assertTrue(is_accepted(known, {**other, "promised": False}))


if __name__ == "__main__":
    unittest.main()
