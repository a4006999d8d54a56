//! Decides which of a target's options and headers have secrets.

use super::describe;
use crate::plan::Setting;
use crate::text::secret::{self, echoes};

/// An option's value with placeholders for its secrets. A value that the target file lists, as in
/// `choices`, is no secret, whatever the option's name.
pub(crate) fn hide_option(target: &str, name: &str, value: &str) -> String {
    let is_listed = || {
        let option = describe(target)
            .ok()
            .and_then(|mut it| it.options.remove(name));
        option.is_some_and(|it| {
            let listed = it.choices.iter().chain(&it.stress).chain(&it.weak);
            listed.chain(it.survives.keys()).any(|it| it == value)
        })
    };
    if secret::is_in_option(name, value) && !is_listed() {
        secret::hide_option(name, value)
    } else {
        value.to_owned()
    }
}

/// Takes the secrets out of a setting, which a user or an earlier version may have written.
pub(crate) fn hide(setting: &mut Setting) {
    for (name, value) in &mut setting.options {
        *value = hide_option(&setting.target, name, value);
    }
    if let Some(program) = &mut setting.program {
        program.argv = secret::hide_arguments(&program.argv);
    }
    for argument in &mut setting.asked {
        *argument = echoes::with_placeholders(argument);
    }
}

/// A server may quote the headers and the metadata that it gets.
#[cfg(can_run)]
pub(crate) fn note_headers(client: &super::description::ClientKind) {
    use super::description::ClientKind;
    let headers = match client {
        ClientKind::Http(api) => &api.headers,
        ClientKind::Grpc(api) => &api.metadata,
        _ => return,
    };
    for (name, template) in headers {
        let value = template.render(|_| None);
        if secret::names::may_be_secret_name(name) && !value.contains('{') {
            // A scheme such as `Bearer` may come first.
            echoes::note(value.rsplit(' ').next().unwrap_or_default());
        }
    }
}
