//! Guesses each node's client port from the words of the commands.

/// Parts of the options that set a client port, any port, or something else.
const OF_CLIENTS: [&str; 6] = ["client", "http", "api", "haddr", "grpc", "resp"];
const OF_ANYONE: [&str; 5] = ["port", "listen", "addr", "bind", "-p"];
const OF_OTHERS: [&str; 16] = [
    "raft", "raddr", "peer", "cluster", "join", "member", "seed", "gossip", "leader", "metric",
    "time", "interval", "size", "-ms", "snapshot", "max",
];
/// A lower number without a host is more likely an id or a count.
const BARE_PORT_MIN: u16 = 1024;

/// The hosts and ports in a word such as `1=http://kv1:7000,2=http://kv2:7000`. A host may be empty.
pub(crate) fn addresses_in(word: &str) -> impl Iterator<Item = (&str, u16)> {
    word.split([',', '=', '/', '@', ';', ' ', '"', '\''])
        .filter_map(|part| {
            let mut pieces = part.split(':');
            let mut host = pieces.next()?;
            for piece in pieces {
                match piece.parse() {
                    Ok(port) => return Some((host, port)),
                    Err(_) => host = piece,
                }
            }
            None
        })
}

fn client_port(words: &[String]) -> Option<u16> {
    let rated = |pair: &[String]| {
        let (option, value) = match pair[1].split_once('=') {
            Some((option, value)) => (option, value),
            None if pair[0].starts_with('-') && !pair[0].contains('=') => (&*pair[0], &*pair[1]),
            None => ("", &*pair[1]),
        };
        let port = match Vec::from_iter(addresses_in(value))[..] {
            [(_, port)] => port,
            _ => value.parse().ok().filter(|port| *port >= BARE_PORT_MIN)?,
        };
        let option = option.to_lowercase();
        let has = |parts: &[&str]| parts.iter().any(|part| option.contains(part));
        if has(&OF_OTHERS) {
            return None;
        }
        Some(((has(&OF_CLIENTS), has(&OF_ANYONE)), port))
    };
    let best = words
        .windows(2)
        .rev()
        .filter_map(rated)
        .max_by_key(|(rating, _)| *rating);
    best.map(|(_, port)| port)
}

/// The first node often uses a default port, from which the others count on.
pub(crate) fn client_ports(commands: &[Vec<String>]) -> Vec<Option<u16>> {
    let mut ports = Vec::from_iter(commands.iter().map(|words| client_port(words)));
    if let [first @ None, Some(second), Some(third), ..] = &mut ports[..] {
        *first = u16::try_from(2 * i32::from(*second) - i32::from(*third)).ok();
    }
    ports
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_client_port_is_told_from_other_numbers() {
        let words = |line: &str| Vec::from_iter(line.split(' ').map(str::to_owned));
        for (line, expected) in [
            ("kv --raft-addr :9001 --addr localhost:8001", Some(8001)),
            ("kv --addr=127.0.0.1:9001 --http-port=8001", Some(8001)),
            (
                "kv --cluster http://a:1,http://b:2 --port 12380",
                Some(12380),
            ),
            ("kv 1 localhost:4321 localhost:4322", Some(4321)),
            ("kv --id 1 --timeout 2000 --join :7000", None),
        ] {
            assert_eq!(client_port(&words(line)), expected, "{line}");
        }
        let commands = ["kv", "kv -p 7010", "kv -p 7020"].map(words);
        assert_eq!(client_ports(&commands), [7000, 7010, 7020].map(Some));
    }
}
