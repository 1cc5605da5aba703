//! Traffic between the nodes of a cluster in bytes, as counted by the kernel and shown by `ss` of iproute2.
//!
//! This works for every kind of server, unlike metrics. A connection counts if both of its ends belong to the given
//! processes, so traffic of clients is excluded.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::process::Command;

/// Bytes sent so far from each socket, keyed by local and remote address.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Traffic(HashMap<(SocketAddr, SocketAddr), u64>);

impl Traffic {
    /// Measures the connections between these processes. Returns `None` if `ss` is missing, or with fewer than two
    /// processes.
    #[must_use]
    pub fn measure_between_processes(pids: &[u32]) -> Option<Self> {
        if pids.len() < 2 {
            return None;
        }
        let output = Command::new("ss").arg("-tinpHO").output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        output
            .status
            .success()
            .then(|| Self::parse_ss_output(&text, pids))
    }

    fn parse_ss_output(text: &str, pids: &[u32]) -> Self {
        let of_them: HashMap<_, _> = text
            .lines()
            .filter_map(|line| parse_socket_line(line, pids))
            .collect();
        let both = of_them
            .iter()
            .filter(|((own, other), _)| of_them.contains_key(&(*other, *own)));
        Self(both.map(|(ends, bytes)| (*ends, *bytes)).collect())
    }

    /// Bytes sent since `before`. Connections that have closed in the meantime are not included.
    #[must_use]
    pub fn bytes_since(&self, before: &Self) -> u64 {
        let grown = self.0.iter().map(|(ends, bytes)| {
            let earlier = before.0.get(ends).copied().unwrap_or(0);
            bytes.saturating_sub(earlier)
        });
        grown.sum()
    }
}

/// Parses a line of `ss`. Returns `None` unless the connection belongs to one of the processes.
fn parse_socket_line(line: &str, pids: &[u32]) -> Option<((SocketAddr, SocketAddr), u64)> {
    let mut columns = line.split_ascii_whitespace().skip(3);
    let own: SocketAddr = columns.next()?.parse().ok()?;
    let other: SocketAddr = columns.next()?.parse().ok()?;
    let pid: u32 = line
        .split("pid=")
        .nth(1)?
        .split([',', ')'])
        .next()?
        .parse()
        .ok()?;
    if !pids.contains(&pid) {
        return None;
    }
    let sent = line
        .split_ascii_whitespace()
        .find_map(|word| word.strip_prefix("bytes_sent:"));
    // `ss` omits the count of sent bytes until data has been sent.
    Some(((own, other), sent.map_or(Some(0), |sent| sent.parse().ok())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE_SS_OUTPUT: &str = "\
ESTAB 0 0 127.0.0.1:100 127.0.0.1:200 users:((\"a\",pid=1,fd=5)) cubic bytes_sent:70 bytes_acked:70\n\
ESTAB 0 0 127.0.0.1:200 127.0.0.1:100 users:((\"b\",pid=2,fd=6)) cubic bytes_sent:30 bytes_acked:30\n\
ESTAB 0 0 127.0.0.1:100 127.0.0.1:300 users:((\"a\",pid=1,fd=7)) cubic bytes_sent:5000\n\
ESTAB 0 0 127.0.0.1:300 127.0.0.1:100 users:((\"client\",pid=9,fd=7)) cubic bytes_sent:5000\n";

    #[test]
    fn only_peer_traffic_is_counted_once_per_direction() {
        let none = Traffic::default();
        let now = Traffic::parse_ss_output(SAMPLE_SS_OUTPUT, &[1, 2]);
        assert_eq!(now.bytes_since(&none), 100);
        assert_eq!(now.bytes_since(&now), 0);
        let later = Traffic::parse_ss_output(
            &SAMPLE_SS_OUTPUT.replace("bytes_sent:30", "bytes_sent:80"),
            &[1, 2],
        );
        assert_eq!(later.bytes_since(&now), 50);
    }
}
