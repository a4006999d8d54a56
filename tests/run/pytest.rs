//! pytest as the test program, with and without faultbench's plugin.

use std::fs;

use crate::blame::expect;
use crate::on_demand::{PLAIN, script};
use crate::real;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    the_binary_writes_the_pytest_fixture,
    only_a_failed_test_of_pytest_is_a_violation,
    the_plugin_reports_errors_that_pytest_does_not_print,
    parallel_tests_take_turns_with_the_fixture,
    the_teardown_of_a_shared_fixture_waits_for_its_turn,
    a_fault_of_a_modules_fixture_lasts_through_its_tests,
];

fn the_binary_writes_the_pytest_fixture() -> Outcome {
    let lab = real::lab(&["pytest"])?;
    expect(&lab.faultbench(&["new", "pytest"]), 0, "conftest.py");
    let test = "def test_it(cluster):\n    assert cluster.leader().name in cluster.nodes\n";
    fs::write(lab.path("test_it.py"), test).unwrap();
    for mode in ["prepend", "importlib"] {
        let pytest = format!("pytest -p no:faultbench --import-mode={mode} test_it.py");
        expect(&script(&lab, &[PLAIN], &pytest), 0, "passed its tests");
    }
    fs::remove_dir_all(lab.path("faultbench")).unwrap();
    fs::write(lab.path("conftest.py"), "own").unwrap();
    expect(&lab.faultbench(&["new", "pytest"]), 0, "Add these lines");
    assert_eq!(fs::read(lab.path("conftest.py")).unwrap(), b"own");
    Ok(())
}

fn only_a_failed_test_of_pytest_is_a_violation() -> Outcome {
    const NO_PROGRAM: &str = "import subprocess\ndef test_a(): subprocess.run(['./no-such'])";
    const NO_REPORT: &str = "--junitxml=test_a.py/report.xml";
    const REFUSED: &str = "import subprocess
def test_a(): subprocess.run(['faultbench', 'fault', 'start', 'typo'], check=True)
";
    let beside_refusal = format!("{REFUSED}def test_b(): assert 0");
    let lab = real::lab(&["pytest"])?;
    for (test, options, exit, said) in [
        ("def test_a(): pass", "--no-such-flag", 4, "called wrongly"),
        ("def test_a(): pass", "-k other", 4, "found no tests"),
        ("def test_a(): pass", "--collect-only", 4, "only listed"),
        ("def test_a(): pass", NO_REPORT, 4, "internal error"),
        ("import no_such_module", "", 4, "could not load"),
        ("def test_a(typo): pass", "", 4, "in its own code"),
        (NO_PROGRAM, "", 4, "in its own code"),
        (REFUSED, "", 4, "typo"),
        (&beside_refusal, "", 1, "by itself"),
        ("def test_a(): assert 0", "", 1, "failed a test command"),
    ] {
        fs::write(lab.path("test_a.py"), test).unwrap();
        let pytest = format!("pytest {options} test_a.py");
        expect(&script(&lab, &[PLAIN], &pytest), exit, said);
    }
    Ok(())
}

fn the_plugin_reports_errors_that_pytest_does_not_print() -> Outcome {
    const WRONG_SCOPE: &str = "import pytest
@pytest.fixture(scope='module')
def seeded(cluster): pass
def test_a(seeded): pass
";
    const NO_PARAMETER: &str = "import pytest
@pytest.fixture
def key(request): return request.param
def test_a(key): pass";
    const BAD_MARK: &str =
        "import pytest\n@pytest.mark.skipif('typo', reason='')\ndef test_a(): pass";
    const NOT_RAISED: &str = "import pytest\ndef test_a():\n with pytest.raises(KeyError): pass";
    const UNSET: &str = "import os\nPORT = os.getenv('NO_PORT')\ndef test_a(): int(PORT)";
    const LOST: &str = "import os\ndef test_a(): int({}.get(os.getenv('NO_KEY', 'a')))";
    let lab = real::lab(&["pytest"])?;
    expect(&lab.faultbench(&["new", "pytest"]), 0, "conftest.py");
    let with_failure = format!("{WRONG_SCOPE}def test_b(): assert 0");
    for (test, exit, said) in [
        (WRONG_SCOPE, 4, "ScopeMismatch"),
        (NO_PARAMETER, 4, "SubRequest"),
        (BAD_MARK, 4, "skipif"),
        (NOT_RAISED, 1, "failed a test command"),
        (UNSET, 4, "NoneType"),
        (LOST, 1, "failed a test command"),
        ("def test_a(cluster): cluster.nodes()", 4, "not callable"),
        ("def test_a(cluster): cluster.leader(typo=1)", 4, "typo"),
        ("def test_a(cluster): cluster.nodes['n9']", 4, "no node n9"),
        (
            "def test_a(cluster): cluster.start('typo')\ndef test_b(): assert 0",
            1,
            "test_b",
        ),
        (
            "def test_a():\n try: assert 0\n finally: open('no-such')",
            1,
            "by itself",
        ),
        (&with_failure, 1, "failed a test command"),
    ] {
        fs::write(lab.path("test_a.py"), test).unwrap();
        let pytest = "pytest -p no:faultbench -qq --tb=no -rN test_a.py";
        expect(&script(&lab, &[PLAIN], pytest), exit, said);
    }
    Ok(())
}

/// The second process has begun its test's set-up while the first has its turn.
fn parallel_tests_take_turns_with_the_fixture() -> Outcome {
    let lab = real::lab(&["pytest"])?;
    expect(&lab.faultbench(&["new", "pytest"]), 0, "conftest.py");
    let tests = "import os, time, pytest
def test_first(cluster):
    with cluster.fault('pause:n2'):
        os.mkdir('paused')
        while not os.path.exists('waiting'): time.sleep(0.05)
        time.sleep(0.5)
        os.rmdir('paused')
def test_second(request):
    while not os.path.exists('paused'): time.sleep(0.05)
    os.mkdir('waiting')
    request.getfixturevalue('cluster')
    assert not os.path.exists('paused')";
    fs::write(lab.path("test_a.py"), tests).unwrap();
    let both = "pytest -p no:faultbench test_a.py::test_first &
        pytest -p no:faultbench test_a.py::test_second; wait $!";
    expect(&script(&lab, &[PLAIN], both), 0, "under 1 observed fault");

    let with_fixture = format!(
        "{tests}
@pytest.fixture(scope='module')
def seeded():
    assert not os.path.exists('paused')
def test_third(seeded, cluster): pass"
    );
    fs::write(
        lab.path("test_a.py"),
        with_fixture.replace("sleep(0.5)", "sleep(2)"),
    )
    .unwrap();
    let both = "pytest -p no:faultbench test_a.py::test_first &
        until [ -e paused ]; do sleep 0.05; done
        pytest -p no:faultbench test_a.py::test_third; wait $!";
    expect(&script(&lab, &[PLAIN], both), 0, "under 1 observed fault");
    Ok(())
}

/// The last test of the first process does not use the store, and ends during the other's fault.
fn the_teardown_of_a_shared_fixture_waits_for_its_turn() -> Outcome {
    let lab = real::lab(&["pytest"])?;
    expect(&lab.faultbench(&["new", "pytest"]), 0, "conftest.py");
    let tests = "import os, time, pytest
@pytest.fixture(scope='session')
def seeded():
    yield
    assert not os.path.exists('paused')
def test_first(seeded, cluster): pass
def test_last():
    os.mkdir('begun')
    while not os.path.exists('paused'): time.sleep(0.05)
    os.mkdir('ended')
def test_other(cluster):
    with cluster.fault('pause:n2'):
        os.mkdir('paused')
        while not os.path.exists('ended'): time.sleep(0.05)
        time.sleep(0.5)
        os.rmdir('paused')";
    fs::write(lab.path("test_a.py"), tests).unwrap();
    let both = "pytest -p no:faultbench -k 'not other' test_a.py &
        until [ -e begun ]; do sleep 0.05; done
        pytest -p no:faultbench test_a.py::test_other; wait $!";
    expect(&script(&lab, &[PLAIN], both), 0, "under 1 observed fault");
    Ok(())
}

fn a_fault_of_a_modules_fixture_lasts_through_its_tests() -> Outcome {
    let lab = real::lab(&["pytest"])?;
    expect(&lab.faultbench(&["new", "pytest"]), 0, "conftest.py");
    let tests = "import pytest, faultbench
faults = []
@pytest.fixture(scope='class')
def down():
    faults.append(faultbench.Cluster().start('kill:n2'))
class TestWhileDown:
    def test_first(self, down, cluster):
        faults.append(cluster.start('pause:n3'))
    def test_second(self, down, cluster):
        assert [fault._has_ended() for fault in faults] == [False, True]
def test_afterwards(cluster):
    assert faults[0]._has_ended()";
    fs::write(lab.path("test_a.py"), tests).unwrap();
    let run = script(&lab, &[PLAIN], "pytest -p no:faultbench test_a.py");
    expect(&run, 0, "under 2 observed faults");
    Ok(())
}
