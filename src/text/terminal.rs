//! Printing macros that ignore write errors. They mask secrets, and strip colors unless writing to
//! a terminal.
//!
//! `println!` and `eprintln!` panic on a closed pipe, as in `faultbench run | head`. A run should
//! continue in that case, because its results are saved to disk.

macro_rules! errln {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let mut text = String::new();
        let _ = writeln!(&mut text as &mut dyn std::fmt::Write, $($text)*);
        let text = $crate::text::secret::echoes::masked(&text);
        let _ = anstream::stderr().write_all(text.as_bytes());
    }};
}

macro_rules! out {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let mut text = String::new();
        let _ = write!(&mut text as &mut dyn std::fmt::Write, $($text)*);
        let text = $crate::text::secret::echoes::masked(&text);
        let _ = anstream::stdout().write_all(text.as_bytes());
    }};
}

macro_rules! outln {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let mut text = String::new();
        let _ = writeln!(&mut text as &mut dyn std::fmt::Write, $($text)*);
        let text = $crate::text::secret::echoes::masked(&text);
        let _ = anstream::stdout().write_all(text.as_bytes());
    }};
}
