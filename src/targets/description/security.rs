//! The `tls` and `login` tables of a target file.

use std::path::PathBuf;

use serde::Deserialize;

use super::Description;
use crate::targets::template::Template;

/// All paths refer to PEM files and are relative to the target file.
#[derive(Debug, Clone, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TlsSettings {
    /// The trusted CA certificates. Defaults to the public root CAs.
    pub ca: Option<PathBuf>,
    /// The client's certificate chain and private key.
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
    /// The name that a node's certificate must have. Defaults to the node's address.
    pub name: Option<Template>,
    /// If false, clients encrypt but accept any certificate. Defaults to true.
    pub verify: Option<bool>,
}

/// Holds the names of environment variables, so that a target file contains no secret.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LoginSettings {
    pub user_env: Option<String>,
    pub password_env: String,
}

impl Description {
    pub(super) fn check_security(&self) -> Result<(), String> {
        if self
            .tls
            .as_ref()
            .is_some_and(|tls| tls.cert.is_some() != tls.key.is_some())
        {
            return Err("`tls` needs both `cert` and `key`, or neither".to_owned());
        }
        let is_program = self.client.program().is_some();
        if is_program && (self.tls.is_some() || self.login.is_some()) {
            return Err(
                "`tls` and `login` apply only to built-in clients; a client program \
                        inherits the environment and opens its own connections"
                    .to_owned(),
            );
        }
        Ok(())
    }
}
