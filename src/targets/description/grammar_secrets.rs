//! Keeps the secrets in a target file's grammars out of plans and histories.
//!
//! A grammar gets the placeholder `{secret:NAME}`, and only the client puts the value back. A
//! stored plan therefore always sends the secret of the present target file.

use std::collections::BTreeMap;

use faultbench_workloads::grammar::Grammar;

use crate::text::secret::names::{is_in_name, is_telling};
use crate::text::secret::syntax::Syntax;
use crate::text::secret::{echoes, forms};

/// The value of each placeholder.
#[derive(Clone, Default)]
pub(crate) struct GrammarSecrets(BTreeMap<String, String>);

impl std::fmt::Debug for GrammarSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}

/// The last word before a value.
fn name_in(before: &str) -> String {
    let mut words = before.rsplit(|c| !is_in_name(c));
    let word = words.find(|word| !word.is_empty()).unwrap_or("value");
    word.to_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "-")
}

impl GrammarSecrets {
    /// `file` is the text of the target file, where a secret may have a more telling place.
    pub(super) fn take_from(&mut self, grammar: &mut Grammar, file: &str) {
        let mut found = Vec::new();
        let own = Vec::from_iter(grammar.texts_mut().map(|text| text.clone()));
        let texts = own.iter().map(|text| (Syntax::Words, text.as_str()));
        for (syntax, text) in texts.chain([(Syntax::Data, file)]) {
            for range in forms::secrets(syntax, text) {
                // What has a placeholder is drawn by the grammar.
                let value = &text[range.clone()];
                let is_drawn = value.contains(['{', '}']) || text[range.end..].starts_with('{');
                if !is_drawn && is_telling(value) && own.iter().any(|text| text.contains(value)) {
                    found.push((name_in(&text[..range.start]), value));
                }
            }
        }
        for (name, value) in found {
            let placeholder = self.placeholder(&name, value);
            for text in grammar.texts_mut() {
                *text = text.replace(value, &placeholder);
            }
        }
    }

    fn placeholder(&mut self, name: &str, value: &str) -> String {
        if let Some((known, _)) = self.0.iter().find(|(_, own)| *own == value) {
            return known.clone();
        }
        let mut placeholder = format!("{{secret:{name}}}");
        if self.0.contains_key(&placeholder) {
            placeholder = format!("{{secret:{name}-{}}}", self.0.len() + 1);
        }
        echoes::note(value);
        self.0.insert(placeholder.clone(), value.to_owned());
        placeholder
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn expose(&self, request: &mut String) {
        for (placeholder, value) in &self.0 {
            *request = request.replace(placeholder, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fixed_secret_becomes_a_placeholder_and_comes_back() {
        let file = r#"ops = [
            "PUT /a/{group}?api_key=Dummy4711Word 1",
            'Put {"password": "Other4712Word", "key": "{group}"}',
            'Put {"password": "{letters:9}", "token": "abc{unique}"}',
        ]"#;
        let (mut secrets, written) = (
            GrammarSecrets::default(),
            toml::from_str::<Grammar>(file).unwrap(),
        );
        let mut grammar = written.clone();
        secrets.take_from(&mut grammar, file);
        assert_eq!(
            grammar.ops[0].text(),
            "PUT /a/{group}?api_key={secret:api-key} 1"
        );
        assert!(grammar.ops[1].text().contains(r#""{secret:password}""#));
        assert_eq!(grammar.ops[2], written.ops[2]);
        grammar.texts_mut().for_each(|text| secrets.expose(text));
        assert_eq!(grammar, written);
    }
}
