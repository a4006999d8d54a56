//! Reads the few fields of an X.509 certificate (RFC 5280, section 4.1) that rustls does not
//! expose. Unlike rustls, this also reads version 1 certificates.

use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};

const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;

/// Encoded object identifiers. A signature algorithm is one of the prefixes and one more byte.
const COMMON_NAME: &[u8] = &[0x55, 4, 3];
const SUBJECT_ALT_NAME: &[u8] = &[0x55, 0x1d, 0x11];
const RSA_WITH: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1];
const ECDSA_WITH_SHA1: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 4];
const ECDSA_WITH_SHA2: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3];

pub struct Certificate<'a> {
    der: &'a [u8],
    signature_algorithm: &'a [u8],
    subject: &'a [u8],
    extensions: &'a [u8],
    /// The contents of the public key's algorithm identifier, and the key itself.
    pub key_algorithm: &'a [u8],
    pub key: &'a [u8],
}

/// The tag and contents of each DER element in `bytes`, up to the first malformed one.
fn elements(mut bytes: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let (&[tag, first], rest) = bytes.split_first_chunk()?;
        let (length, rest) = match first {
            0..=0x7f => (first.into(), rest),
            0x81..=0x83 => {
                let (digits, rest) = rest.split_at_checked((first & 3).into())?;
                (
                    digits
                        .iter()
                        .fold(0, |length, digit| length << 8 | usize::from(*digit)),
                    rest,
                )
            }
            _ => return None,
        };
        let (contents, rest) = rest.split_at_checked(length)?;
        bytes = rest;
        Some((tag, contents))
    })
}

fn nth(bytes: &[u8], at: usize) -> Option<&[u8]> {
    elements(bytes).nth(at).map(|(_, contents)| contents)
}

impl<'a> Certificate<'a> {
    pub fn parse(der: &'a [u8]) -> Option<Certificate<'a>> {
        let whole = nth(der, 0)?;
        let fields = elements(nth(whole, 0)?).filter(|(tag, _)| *tag != VERSION);
        // The serial number, the signature algorithm, the issuer and the validity come first.
        let mut fields = fields.skip(4);
        let ((_, subject), (_, key)) = (fields.next()?, fields.next()?);
        let extensions = fields.find(|(tag, _)| *tag == EXTENSIONS);
        Some(Certificate {
            der,
            signature_algorithm: nth(nth(whole, 1)?, 0)?,
            subject,
            extensions: extensions.map_or(Some(&[][..]), |(_, wrapped)| nth(wrapped, 0))?,
            key_algorithm: nth(key, 0)?,
            // A bit string begins with its number of unused bits.
            key: nth(key, 1)?.strip_prefix(&[0])?,
        })
    }

    /// Whether the certificate has no `subjectAltName`, and its common name matches `host`. As in
    /// libpq, a leading `*` stands for one label.
    pub fn has_only_common_name(&self, host: &str) -> bool {
        let is_alt_name = |(_, extension)| nth(extension, 0) == Some(SUBJECT_ALT_NAME);
        let attributes = elements(self.subject).flat_map(|(_, set)| elements(set));
        let mut names = attributes.filter(|(_, pair)| nth(pair, 0) == Some(COMMON_NAME));
        let Some(name) = names.next().and_then(|(_, pair)| nth(pair, 1)) else {
            return false;
        };
        let matches = match (name.strip_prefix(b"*."), host.split_once('.')) {
            (Some(domain), Some((_, rest))) => domain.eq_ignore_ascii_case(rest.as_bytes()),
            _ => name.eq_ignore_ascii_case(host.as_bytes()),
        };
        matches && !elements(self.extensions).any(is_alt_name)
    }

    /// The `tls-server-end-point` channel binding (RFC 5929, section 4.1): the certificate's hash,
    /// by the function that its signature uses. `None` if that function is unknown.
    pub fn end_point(&self) -> Option<Vec<u8>> {
        let (last, prefix) = self.signature_algorithm.split_last()?;
        Some(match (prefix, last) {
            // SHA-256 also stands in for MD5 and SHA-1.
            (RSA_WITH, 4 | 5 | 11) | (ECDSA_WITH_SHA1, 1) | (ECDSA_WITH_SHA2, 2) => {
                Sha256::digest(self.der).to_vec()
            }
            (RSA_WITH, 12) | (ECDSA_WITH_SHA2, 3) => Sha384::digest(self.der).to_vec(),
            (RSA_WITH, 13) | (ECDSA_WITH_SHA2, 4) => Sha512::digest(self.der).to_vec(),
            (RSA_WITH, 14) | (ECDSA_WITH_SHA2, 1) => Sha224::digest(self.der).to_vec(),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
        let contents = parts.concat();
        [&[tag, 0x81, contents.len() as u8], &contents[..]].concat()
    }

    /// A certificate that has only the fields that are read, and perhaps one extension.
    fn certificate(name: &str, extension: Option<&[u8]>) -> Vec<u8> {
        let list = |parts: &[&[u8]]| der(0x30, parts);
        let pair = list(&[&der(6, &[COMMON_NAME]), &der(0x0c, &[name.as_bytes()])]);
        let (subject, empty) = (list(&[&der(0x31, &[&pair])]), list(&[]));
        let key = list(&[&empty, &der(3, &[&[0, 7]])]);
        let extensions = extension.map(|id| der(EXTENSIONS, &[&list(&[&list(&[&der(6, &[id])])])]));
        let signed = list(&[
            &empty.repeat(4),
            &subject,
            &key,
            &extensions.unwrap_or_default(),
        ]);
        list(&[&signed, &list(&[&der(6, &[RSA_WITH, &[12]])])])
    }

    #[test]
    fn a_common_name_counts_only_without_alternative_names() {
        for (name, extension, matches) in [
            ("DB1.test", None, true),
            ("*.test", Some(COMMON_NAME), true),
            ("db1.test", Some(SUBJECT_ALT_NAME), false),
            ("db2.test", None, false),
            ("*", None, false),
        ] {
            let der = certificate(name, extension);
            let parsed = Certificate::parse(&der).unwrap();
            assert_eq!(parsed.has_only_common_name("db1.test"), matches, "{name}");
            assert!(!parsed.has_only_common_name("a.db1.test"), "{name}");
            assert_eq!(
                (parsed.key, parsed.end_point().unwrap().len()),
                (&[7][..], 48)
            );
        }
    }

    #[test]
    fn a_truncated_certificate_is_not_read() {
        let der = certificate("db1.test", None);
        assert!((0..der.len()).all(|length| Certificate::parse(&der[..length]).is_none()));
    }
}
