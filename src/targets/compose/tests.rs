//! Compose files, against what Docker Compose makes of them.

use proptest::prelude::*;

use super::*;
use crate::targets::description::Description;
use crate::targets::template::Template;

fn sample(file: &str) -> Compose {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/compose/sample");
    let source = Source {
        file: file.into(),
        ..Source::default()
    };
    Compose::read_with(&source, &dir, Values::new()).unwrap()
}

fn read(text: impl AsRef<[u8]>, options: &str) -> Result<Compose, String> {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("compose.yaml"), text).unwrap();
    std::fs::write(dir.path().join(".env"), "A=file\nB=file\nC=file").unwrap();
    let source = toml::from_str(&format!("file = 'compose.yaml'\n{options}")).unwrap();
    let shell = ["A", "B", "UNUSED"].map(|name| (name.to_owned(), "shell".to_owned()));
    Compose::read_with(&source, dir.path(), shell.into())
}

fn service(keys: &str) -> Result<Compose, String> {
    read(format!("services:\n  db: {{ image: x, {keys} }}"), "")
}

fn table(text: &str) -> Table {
    text.parse().unwrap()
}

#[test]
fn a_file_reads_like_the_output_of_docker_compose_config() {
    let (written, normalized) = (sample("compose.yaml"), sample("normalized.yaml"));
    assert_eq!(written.roles.to_string(), normalized.roles.to_string());
    assert_eq!(written.recovery_deadline, Duration::from_secs(120));
    assert!(written.builds["sample-migrate"].ends_with("compose.yaml build migrate"));
    let warnings = written.warnings.join("\n");
    for part in [
        "no effect here: networks.ipam",
        "goes on: deploy.resources",
        "&& echo dropped",
        ": debug",
    ] {
        assert!(warnings.contains(part), "no {part} in {warnings}");
    }
}

#[test]
fn services_become_roles() {
    let compose = sample("compose.yaml");
    let dir = compose.file.parent().unwrap().display().to_string();
    let mut roles = table(&compose.roles.to_string().replace(&dir, "DIR"));
    let first = roles["db"]["node"]["db1"].as_table_mut().unwrap();
    let env = first.remove("env").unwrap();
    let rendered = Template::of(env["DOLLARS"].as_str().unwrap()).render(|_| Some("?".into()));
    assert_eq!(rendered, "$ $1 $TAG $17 ${ip} {ip} {{ip}} {a}");
    let expected = r#"
        [db]
        image = "postgres:17"
        restart = true
        stop-timeout = "1m 30s"
        networks = ["back"]
        [db.node.db1]
        address = "172.28.0.5"
        aliases = ["primary", "sample-db1-1"]
        health.interval = "10s"
        ready.command = ["/bin/sh", "-c", 'pg_isready -U "$POSTGRES_USER"']
        volumes = [
            "data:/var/lib/postgresql/data",
            "DIR/init:/docker-entrypoint-initdb.d:ro",
            "/scratch",
            "DIR/password.txt:/run/secrets/password:ro",
        ]
        [db.node.db2]
        after = { db1 = "started" }
        aliases = ["reader", "standby"]
        env = { A = "b=c", B = "", TAG = "17" }
        ready = "none"
        ulimits = { memlock = [-1, -1], nofile = [1024, 2048] }
        [migrate]
        image = "sample-migrate"
        once = true
        after = { db1 = "ready" }
        aliases = ["sample-migrate-1"]
        entrypoint = ["sh", "-c", 'echo "$HOME" && exit', "", "a b", 'c"d', "$(e f)"]
        networks = ["back"]
        ["Web_App.x"]
        image = "app"
        nodes = 2
        aliases = ["Web_App.x", "sample-Web_App.x-{n}"]
        expose = [80]
        after = { migrate = "finished", db2 = "started" }
        command = ["serve", "--port", "80"]
        hosts = { other = "10.1.1.1" }
        networks = ["back", "front"]
        tmpfs = ["/run"]
        volumes = ["DIR/db.env:/etc/app.conf:ro"]
    "#;
    assert_eq!(roles.to_string(), table(expected).to_string());
}

#[test]
fn what_would_change_behavior_is_refused_by_name() {
    for (keys, message) in [
        ("privileged: true", "line 2: service db: `privileged`: not"),
        ("network_mode: host", "`network_mode`: not supported"),
        ("extends: other", "docker compose config"),
        ("cap_add: [NET_ADMIN]", "cannot get NET_ADMIN"),
        ("volumes: ['/run/docker.sock:/s']", "`compose.without`"),
        ("restart: on-failure:x", "on-failure[:TIMES]"),
        ("shm_size: big", "a size such as"),
        ("expose: [http]", "expected [HOST:]PORT"),
        ("volumes: ['data:/data']", "there is no volume \"data\""),
        ("extra_hosts: ['h:host-gateway']", "cannot reach the host"),
        ("enviroment: [A=b]", "did you mean \"environment\"?"),
        ("healthcheck: { tset: x }", "`healthcheck`: there is no key"),
        ("depends_on: [cache]", "there is no service \"cache\""),
        ("env_file: absent.env", "absent.env: cannot read it"),
        ("user: '${WHO:?say who}'", "set the variable WHO"),
        ("user: '${WHO'", "cannot interpolate"),
        ("command: a \"b", "the closing \" is missing"),
        ("image: y", "`image` in line 2 appears twice"),
        ("command: '{db.port}'", "taken for a placeholder"),
        ("ports: !reset []", "the tag !reset"),
    ] {
        let problem = service(keys).unwrap_err();
        assert!(problem.contains(message), "{keys}: {problem}");
    }
    let harmless = service("privileged: false, dns: [], x-mine: 1").unwrap();
    assert_eq!(harmless.warnings, [""; 0]);
}

#[test]
fn each_spelling_of_a_key_reaches_the_role() {
    for (keys, expected) in [
        (
            "ports: [80, '[::1]:1-2:90-91', 53/udp, { target: 7, published: 8 }]",
            "expose = [7, 80, 90]",
        ),
        (
            "deploy: { restart_policy: { condition: on-failure, max_attempts: 2 } }",
            "restart = 'on-failure:2'",
        ),
        (
            "cap_drop: [all], cap_add: [CAP_SYS_PTRACE]",
            "capabilities = ['SYS_PTRACE']",
        ),
        ("cap_drop: [ALL]", "capabilities = []"),
        ("shm_size: 1.5KiB", "tmpfs = ['/dev/shm:size=1536']"),
        (
            "shm_size: 1g, tmpfs: /dev/shm:exec",
            "tmpfs = ['/dev/shm:exec']",
        ),
    ] {
        let compose = service(keys).unwrap();
        assert_eq!(compose.warnings, [""; 0]);
        for (key, value) in table(expected) {
            assert_eq!(compose.roles["db"][&key], value, "{keys}");
        }
    }
}

#[test]
fn the_target_file_overrides_the_shell_and_the_shell_overrides_dot_env() {
    let text = "services: { db: { image: $A-$B-$C-$D } }";
    let compose = read(text, "variables.A = 'fixed'").unwrap();
    assert_eq!(compose.roles["db"]["image"], "fixed-shell-file-".into());
    assert_eq!(Vec::from_iter(compose.environment.keys()), ["B"]);
    assert!(compose.warnings[0].ends_with("count as empty: D"));
}

#[test]
fn profiles_and_without_choose_the_services() {
    let text = "services:
      app: { image: x, depends_on: [agent] }
      agent: { image: x, privileged: true }
      seed: { image: x, profiles: [demo] }";
    let roles = read(text, "without = 'agent'\nprofiles = 'demo'")
        .unwrap()
        .roles;
    assert_eq!(Vec::from_iter(roles.keys()), ["app", "seed"]);
    assert_eq!(roles["app"].get("after"), None);
    assert!(
        read(text, "without = 'agnet'")
            .unwrap_err()
            .contains("agent")
    );
}

#[test]
fn a_label_exempts_a_service_from_faults() {
    let text = "services:
      db1: { image: x }
      db2: { image: x, labels: [com.antithesis.exclude_from_faults=kill] }";
    let compose = read(text, "").unwrap();
    let roles = compose.under(toml::Table::new()).unwrap();
    assert_eq!(roles["db1"].get("exempt"), None);
    assert_eq!(roles["db2"]["exempt"], true.into());
}

#[test]
fn a_name_with_two_meanings_is_refused() {
    let text = "services:
      a: { image: x, links: ['c:db'] }
      b: { image: x, links: ['d:db'] }
      c: { image: x }
      d: { image: x }";
    assert!(read(text, "").unwrap_err().contains("the name db means"));
}

#[test]
fn a_role_of_the_target_file_overrides_each_of_its_services() {
    let text = "services:
      db1: { image: x, user: a, environment: { A: 1, B: 1 } }
      db2: { image: x, user: b, environment: { A: 2, B: 2 } }";
    let own = table("db = { user = 'c', env.A = '3', node.db2.user = 'd' }");
    let roles = read(text, "").unwrap().under(own).unwrap();
    let nodes = &roles["db"]["node"];
    assert_eq!(nodes["db1"]["user"], "c".into());
    assert_eq!(nodes["db2"]["user"], "d".into());
    assert_eq!(nodes["db2"]["env"], table("A = '3'\nB = '2'").into());
}

#[test]
fn a_target_file_adds_a_client_to_its_compose_file() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/webstack");
    let target = Description::from_file(&dir.join("compose.toml")).unwrap();
    let nodes = Vec::from_iter(target.layout.iter().map(|node| &*node.name));
    assert_eq!(nodes, ["lb", "app1", "app2", "cache", "db", "replica"]);
    assert_eq!(target.layout[2].env["RETRIES"], Template::of("{retries}"));
    for (role, advice) in [("app1", "[role.app.node.app1]"), ("chache", "\"cache\"?")] {
        let text = format!("compose = 'compose.yaml'\nrole.{role}.once = true");
        let problem = Description::parse(&text, "t", dir.clone()).unwrap_err();
        assert!(problem.contains(advice), "{problem}");
    }
}

#[test]
fn files_from_windows_are_read() {
    let text = "\u{feff}services:\r\n  db:\r\n    image: x\r\n";
    let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [text.as_bytes(), &wide] {
        assert_eq!(read(bytes, "").unwrap().roles["db"]["image"], "x".into());
    }
}

#[test]
fn expansion_is_limited() {
    let level = |n| format!("x-{n}: &a{n} [{}]\n", format!("*a{},", n - 1).repeat(9));
    let aliases = format!("x-0: &a0 x\n{}", String::from_iter((1..12).map(level)));
    assert!(read(aliases, "").unwrap_err().contains("aliases expanded"));
    let nested = format!("{}{}", "[".repeat(100), "]".repeat(100));
    assert!(read(nested, "").unwrap_err().contains("levels"));
    let doubling = format!("A=x\n{}", "A=$A$A\n".repeat(64));
    let parsed = Variables::default().parse_file(&doubling, &Values::new());
    assert!(parsed.unwrap_err().contains("expand to more than"));
}

proptest! {
    #[test]
    fn text_survives_a_template(text in "[{}ab.$ -]{0,12}") {
        let value = |name: &str| (!name.contains('.')).then(|| "?".to_owned());
        let rendered = Template::of(&roles::literal(&text)).render(value);
        prop_assert_eq!(rendered, text);
    }

    #[test]
    fn quoted_words_are_split_again(words in prop::collection::vec("[a'\"\\\\$(;é ]{0,4}", 0..4)) {
        let line = Vec::from_iter(words.iter().map(|word| shell::quote(word))).join(" ");
        prop_assert_eq!(words::split(&line), Ok((words, "")));
    }

    #[test]
    fn no_text_causes_a_panic(text in "[-$\\{\\}:?+=#'\"\\\\\n A1é&*\\[\\]<]{0,24}") {
        let _ = Variables::default().parse_file(&text, &Values::new());
        let _ = (words::split(&text), yaml::parse(&text));
    }
}
