//! Turns a role with `bucket` into an S3 server that the other roles find by themselves.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::Description;
use super::role::{After, RoleTable};
use crate::targets::template::Template;

const DEFAULTS: &str = include_str!("bucket.toml");
const INSTALL: &str = "micromamba create -p ./minio -c conda-forge minio-server";

#[derive(Deserialize)]
struct Defaults {
    role: RoleTable,
    env: BTreeMap<String, Template>,
}

impl Description {
    /// Whatever the target file sets stays as it is.
    pub(super) fn expand_bucket(&mut self) -> Result<(), String> {
        let mut servers = self.role.iter().filter(|(_, it)| it.bucket.is_some());
        let Some((name, own)) = servers.next() else {
            return Ok(());
        };
        let name = name.clone();
        let mut own = own.clone();
        let wrong = |problem: &str| format!("[role.{name}]: {problem}");
        let bucket = own.bucket.take().unwrap_or_default();
        let is_plain = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-';
        if !(3..=63).contains(&bucket.len()) || !bucket.bytes().all(is_plain) {
            return Err(wrong(
                "`bucket` needs 3 to 63 small letters, digits and hyphens",
            ));
        }
        if servers.next().is_some()
            || own.nodes.is_some()
            || !own.node.is_empty()
            || own.image.is_some()
        {
            return Err(wrong(
                "`bucket` is for one role, without `nodes` or `image`",
            ));
        }
        let text = DEFAULTS.replace("BUCKET", &bucket).replace("ROLE", &name);
        let mut defaults: Defaults =
            toml::from_str(&text).map_err(|_| wrong("choose a plainer name"))?;
        defaults.role.port = own.port.take().or(defaults.role.port);
        defaults.role.exempt = own.exempt.take().or(defaults.role.exempt);
        for role in self.role.values_mut().filter(|_| own.after.is_none()) {
            role.after.get_or_insert_with(|| After::One(name.clone()));
        }
        self.role.insert(
            name.clone(),
            defaults.role.with(&own).map_err(|it| wrong(&it))?,
        );
        defaults.env.append(&mut self.env);
        self.env = defaults.env;
        self.install.get_or_insert_with(|| INSTALL.to_owned());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(s3: &str) -> Result<Description, String> {
        let text = format!("env.AWS_REGION = 'mars'\nrole.app.command = ['a']\n[role.s3]\n{s3}");
        Description::parse(&text, "t", ".".into())
    }

    #[test]
    fn the_file_overrides_the_defaults() {
        let target = parse("bucket = 'data'\nport = 81").unwrap();
        assert_eq!(target.role["s3"].port, Some(81));
        assert_eq!(target.env["AWS_REGION"], Template::of("mars"));
        assert_eq!(
            target.env["AWS_ENDPOINT_URL"],
            Template::of("http://{s3}:{s3.port}")
        );
        assert_eq!(target.roles()[0].calls, ["s3"]);
        assert!(target.roles()[1].exempt);
        assert!(
            parse("bucket = '../a'")
                .unwrap_err()
                .contains("small letters")
        );
        assert!(
            parse("bucket = 'data'\nnodes = 2")
                .unwrap_err()
                .contains("without `nodes`")
        );
    }
}
