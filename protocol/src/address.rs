//! `HOST:PORT` as settings, options and metadata write it. Each caller adds its own rules, such as whether port 0 is allowed.

const BRACKETS: [char; 2] = ['[', ']'];

/// The host, without the brackets of an IPv6 address, and the port after the last colon. The host may be empty.
pub fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    Some((host.trim_matches(BRACKETS), port.parse().ok()?))
}

/// [`split`] for an address to connect to: it has a host, and its port is not 0.
pub fn split_remote(address: &str) -> Option<(&str, u16)> {
    split(address).filter(|(host, port)| !host.is_empty() && *port != 0)
}

/// The host of an address whose port is optional.
pub fn host(address: &str) -> &str {
    split(address).map_or_else(|| address.trim_matches(BRACKETS), |(host, _)| host)
}

#[cfg(test)]
mod tests;
