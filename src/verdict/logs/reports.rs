//! The forms in which runtimes and sanitizers report a bug. `fixtures/logs` has real samples.

/// A line has this form if the text before and after its `mark` fits.
struct Form {
    mark: &'static str,
    fits: fn(&str, &str) -> bool,
}

const fn form(mark: &'static str, fits: fn(&str, &str) -> bool) -> Form {
    Form { mark, fits }
}

const fn beginning(mark: &'static str) -> Form {
    form(mark, |before, _| before.is_empty())
}

const TERMINATE: &str = "terminate called after throwing ";
const JAVA_THREAD: &str = "Exception in thread \"";
/// The outermost frame of a Python thread. A traceback has it only if nothing caught the exception.
const PYTHON_THREAD: &str = ", in _bootstrap_inner";

/// What a runtime prints when it gives up a thread or a process.
const PANICS: [Form; 14] = [
    // Go. A supervisor may put its own prefix before the line.
    form("panic: ", |before, after| {
        before.is_empty() || after.starts_with("runtime error: ")
    }),
    beginning("fatal error: "),
    // Rust. A program's own hook may leave out the thread.
    form("panicked at ", |before, after| {
        before.contains("thread '") || after.contains(".rs:")
    }),
    beginning("fatal runtime error: "),
    // `assert` in glibc and libstdc++, and in musl.
    form(": Assertion ", |_, after| {
        after.starts_with(['`', '\'']) && after.contains("' failed")
    }),
    form("Assertion failed: ", |before, after| {
        before.is_empty() && after.ends_with(')')
    }),
    // Redis and its forks.
    form(" # ==> ", |_, after| after.ends_with("' is not true")),
    form(" # Guru Meditation: ", |_, after| after.contains(" #")),
    // glibc's checks of the heap and the stack.
    form("(): ", |before, _| {
        ["free", "malloc", "realloc", "munmap_chunk"].contains(&before)
    }),
    beginning("double free or corruption"),
    form(" detected ***: terminated", |before, _| {
        before.starts_with("*** ")
    }),
    beginning(TERMINATE),
    beginning("Fatal Python error: "),
    beginning("# A fatal error has been detected by the Java"),
];

/// What is printed about a bug in a program that may go on.
const REPORTS: [Form; 6] = [
    form("Sanitizer: ", |before, _| {
        SANITIZERS.iter().any(|it| before.ends_with(it))
    }),
    form(" runtime error: ", |before, _| is_place_in_c(before)),
    form("WARNING: DATA RACE", |_, after| after.is_empty()),
    form("panic serving ", |before, _| {
        before.ends_with("http: ") || before.ends_with("http2: ")
    }),
    form("AssertionError", |before, after| {
        (before.is_empty() || before.ends_with("java.lang."))
            && (after.is_empty() || after.starts_with([':', '"', '\\']) || after.starts_with(" ["))
    }),
    // The end of `main` is an exit, which a fault may excuse.
    form(JAVA_THREAD, |_, after| {
        let parts = after.split_once("\" ");
        parts.is_some_and(|(thread, exception)| thread != "main" && is_mistake(exception))
    }),
];

const SANITIZERS: [&str; 9] = [
    "ERROR: Address",
    "ERROR: HWAddress",
    "ERROR: Leak",
    "ERROR: Memory",
    "ERROR: Thread",
    "ERROR: UndefinedBehavior",
    "SUMMARY: UndefinedBehavior",
    "WARNING: Memory",
    "WARNING: Thread",
];

/// The exceptions that Java and Python have for a program's own mistakes. Any other may be how the
/// thread of a connection ends during a fault.
const MISTAKES: &str = "ArithmeticException ArrayIndexOutOfBoundsException ClassCastException \
    ConcurrentModificationException IllegalArgumentException IllegalStateException \
    IndexOutOfBoundsException NoSuchElementException NullPointerException OutOfMemoryError \
    RuntimeException StackOverflowError StringIndexOutOfBoundsException AttributeError IndexError \
    KeyError NameError RecursionError RuntimeError TypeError UnboundLocalError ValueError \
    ZeroDivisionError";

const C_EXTENSIONS: &str = "c cc cpp cxx c++ h hh hpp hxx ic inc inl ipp tcc l y";

fn is_mistake(exception: &str) -> bool {
    let (class, message) = exception.split_once(": ").unwrap_or((exception, ""));
    let name = class
        .trim_start_matches("java.lang.")
        .trim_start_matches("java.util.");
    // Java wraps a checked exception, whose name then begins the message.
    let wrapped = message
        .split(": ")
        .next()
        .filter(|it| it.ends_with("Exception"));
    MISTAKES.split(' ').any(|it| it == name) && wrapped.is_none_or(is_mistake)
}

/// Whether the text ends like `sum.c:1:50:`.
fn is_place_in_c(text: &str) -> bool {
    let file = text.trim_end_matches(|c: char| c == ':' || c.is_ascii_digit());
    let extension = file.rsplit_once('.').map(|(_, it)| it);
    let is_c = C_EXTENSIONS.split(' ').any(|it| Some(it) == extension) || file.contains("/c++/");
    is_c && text[file.len()..].matches(':').count() == 3 || text == "<unknown>:"
}

/// The line without colors, and without the carriage return of a terminal.
pub fn plain(line: &str) -> String {
    anstream::adapter::strip_str(line.trim_end()).to_string()
}

fn has_form(line: &str, forms: &[Form]) -> bool {
    forms
        .iter()
        .filter(|it| line.contains(it.mark))
        .any(|form| {
            let line = plain(line);
            let parts = line.split_once(form.mark);
            parts.is_some_and(|(before, after)| (form.fits)(before, after))
        })
}

pub fn is_panic(line: &str) -> bool {
    has_form(line, &PANICS)
}

/// Whether the line reports a bug in the program that wrote it.
pub fn is_failure(line: &str) -> bool {
    is_panic(line) || has_form(line, &REPORTS)
}

/// Whether a report has its message on the next line, as in Rust and C++.
pub fn is_continued(report: &str) -> bool {
    is_panic(report)
        && (report.ends_with(':') && !report.starts_with('#') || report.starts_with(TERMINATE))
}

/// The exception in the JVM's line about a thread that has died.
pub(super) fn uncaught_in_java(line: &str) -> Option<&str> {
    Some(line.strip_prefix(JAVA_THREAD)?.split_once("\" ")?.1)
}

/// Recognizes the reports in consecutive lines.
#[derive(Default)]
pub struct Reports {
    is_in_dead_thread: bool,
}

impl Reports {
    /// Unless a report [has begun](Self::has_begun), lines without any of these can be skipped.
    pub fn marks() -> impl Iterator<Item = &'static str> {
        PANICS
            .iter()
            .chain(&REPORTS)
            .map(|it| it.mark)
            .chain([PYTHON_THREAD])
    }

    pub fn has_begun(&self) -> bool {
        self.is_in_dead_thread
    }

    pub fn is_failure(&mut self, line: &str) -> bool {
        let ends_thread = !line.starts_with(' ') && std::mem::take(&mut self.is_in_dead_thread);
        self.is_in_dead_thread |= line.ends_with(PYTHON_THREAD);
        ends_thread && is_mistake(line) || is_failure(line)
    }
}
