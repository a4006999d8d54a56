//! One request as one run of the store's own command-line program.

use std::ffi::OsString;

use tokio::io::AsyncReadExt;

use crate::targets::location::ClientLocation;
use crate::targets::reading::response::{Ending, Response};
use crate::targets::responses::NoResponse;
use crate::targets::{ANSWER_BYTES_MAX, NodeCommand};

/// A client's network gives only a program's output. This script adds its exit code and its error
/// output, each after a NUL. The arguments are passed on as they are.
const SCRIPT: &str = r#"{ errors=$("$@" 2>&1 >&3 3>&- </dev/null); code=$?; } 3>&1
printf '\000%s\000%s' "$code" "$errors""#;

pub(super) async fn run(
    from: &ClientLocation,
    program: &NodeCommand,
    words: impl Iterator<Item = String>,
) -> Result<Response, NoResponse> {
    let mut args = Vec::from(["-c", SCRIPT, "sh"].map(OsString::from));
    args.push(program.program.clone().into());
    args.extend(program.args.iter().cloned().chain(words.map(Into::into)));
    let command = NodeCommand {
        program: "/bin/sh".into(),
        args,
        env: program.env.clone(),
    };
    let not_started = |error| NoResponse::Invalid(format!("the client did not start: {error}"));
    let mut pipes = from
        .network
        .spawn(from.node, command)
        .map_err(not_started)?;
    let mut printed = Vec::new();
    let mut output = (&mut pipes.output).take(ANSWER_BYTES_MAX as u64);
    let read = output.read_to_end(&mut printed).await;
    read.map_err(|error| NoResponse::InDoubt(error.to_string()))?;
    response(&String::from_utf8_lossy(&printed)).ok_or_else(|| {
        let why = format!("the program was killed, or printed more than {ANSWER_BYTES_MAX} bytes");
        NoResponse::InDoubt(why)
    })
}

/// A program that succeeds may log to its error output, which then is no part of the response.
fn response(printed: &str) -> Option<Response> {
    let mut parts = printed.rsplitn(3, '\0');
    let (errors, code, output) = (parts.next()?, parts.next()?.parse().ok()?, parts.next()?);
    let is_result = code == 0 && !output.trim().is_empty();
    let text = if is_result { output } else { &format!("{output}{errors}") };
    Some(Response::new(Ending::Exit(code), text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_script_keeps_output_errors_and_exit_code_apart() {
        for (body, ending, text) in [
            (r#"echo "$1"; echo log >&2"#, Ending::Exit(0), "$(a) 'b'"),
            ("echo not found >&2", Ending::Exit(0), "not found"),
            ("echo a; echo b >&2; exit 3", Ending::Exit(3), "a\nb"),
        ] {
            let args = ["-c", SCRIPT, "sh", "sh", "-c", body, "sh", "$(a) 'b'"];
            let output = std::process::Command::new("sh")
                .args(args)
                .output()
                .unwrap();
            let found = response(&String::from_utf8_lossy(&output.stdout)).unwrap();
            assert_eq!((found.ending, &*found.text), (ending, text));
        }
    }
}
