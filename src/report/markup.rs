//! The parts that all HTML pages share. `maud` escapes every value that is not `PreEscaped`.

pub use crate::compat::markup::*;
use maud::{DOCTYPE, Markup, PreEscaped, Render, html};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Marks the page's own style and script. The browser ignores any others, and fetches nothing.
const NONCE: &str = "faultbench";

/// A complete, self-contained page.
pub fn document(title: &str, styles: &[&'static str], body: Markup) -> String {
    let policy =
        format!("default-src 'none'; style-src 'nonce-{NONCE}'; script-src 'nonce-{NONCE}'");
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta http-equiv="Content-Security-Policy" content=(policy);
                title { (title) }
                style nonce=(NONCE) { (PreEscaped(styles.concat())) }
            }
            body { (body) }
        }
    };
    page.into_string()
}

/// Embeds JSON data, and the sources of the one module that reads it.
pub fn scripts(json: &str, sources: &[&'static str]) -> Markup {
    html! {
        script type="application/json" id="data" nonce=(NONCE) { (PreEscaped(inert(json))) }
        script type="module" nonce=(NONCE) { (PreEscaped(sources.concat())) }
    }
}

/// A horizontally scrolling table.
pub fn table(id: Option<&str>, head: &[&str], rows: impl Iterator<Item = Markup>) -> Markup {
    html! {
        .table tabindex="0" {
            table id=[id] {
                thead { tr { @for name in head { th scope="col" { (name) } } } }
                tbody { @for row in rows { (row) } }
            }
        }
    }
}

/// A table row whose first cell is its header.
pub fn row(header: impl Render, cells: impl IntoIterator<Item = impl Render>) -> Markup {
    html! { tr { th scope="row" { (header) } @for cell in cells { td { (cell) } } } }
}

/// Percent-encodes a path for a URL.
pub fn encoded(path: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'_')
        .remove(b'.')
        .remove(b'~')
        .remove(b'/');
    utf8_percent_encode(path, RESERVED).to_string()
}

/// Escapes JSON so that it can be embedded in HTML. The escaped JSON parses to the same values.
pub fn inert(json: &str) -> String {
    let mut out = String::with_capacity(json.len() + json.len() / 64);
    let mut rest = json;
    let means_something = |c| matches!(c, '<' | '>' | '&' | '\u{2028}' | '\u{2029}');
    while let Some(at) = rest.find(means_something) {
        let c = rest[at..].chars().next().expect("it was found there");
        out.push_str(&rest[..at]);
        out.push_str(&format!("\\u{:04x}", u32::from(c)));
        rest = &rest[at + c.len_utf8()..];
    }
    out.push_str(rest);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_keeps_only_its_slashes() {
        assert_eq!(
            encoded("../a b/ü#?:%-_~.x"),
            "../a%20b/%C3%BC%23%3F%3A%25-_~.x"
        );
    }

    #[test]
    fn escaped_json_round_trips() {
        let value = serde_json::json!(["</script>", "a\u{2028}b & c", "x"]);
        let text = inert(&value.to_string());
        assert!(!text.contains(['<', '&', '\u{2028}']), "{text}");
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&text).unwrap(),
            value
        );
    }
}
