//! Command lines that a user can paste into a shell.

/// Formats a `faultbench run` command line.
pub fn command(args: &[String]) -> String {
    let quoted = args.iter().map(|arg| quote(arg));
    let args: Vec<String> = quoted.collect();
    format!("faultbench run {}", args.join(" "))
}

/// Quotes an argument for the shell, if necessary.
pub fn quote(arg: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_=.,:/+".contains(c);
    if !arg.is_empty() && arg.chars().all(plain) {
        arg.to_owned()
    } else {
        format!("'{}'", arg.replace('\'', r"'\''"))
    }
}
