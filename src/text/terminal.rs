//! Printing macros that ignore write errors. They strip colors unless writing to a terminal.
//!
//! `println!` and `eprintln!` panic on a closed pipe, as in `faultbench run | head`. A run should
//! continue in that case, because its results are saved to disk.

macro_rules! errln {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let _ = writeln!(anstream::stderr(), $($text)*);
    }};
}

macro_rules! out {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let _ = write!(anstream::stdout(), $($text)*);
    }};
}

macro_rules! outln {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let _ = writeln!(anstream::stdout(), $($text)*);
    }};
}
