//! The name of this machine.

use super::read_named_file;

/// The kernel's host name, fully qualified if `/etc/hosts` has its domain, as it does in a Kubernetes StatefulSet.
pub(in crate::config) fn host_name() -> Option<String> {
    let text = |path: &str| read_named_file(path).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let name = text("/proc/sys/kernel/hostname")?;
    let name = Some(name.trim()).filter(|name| !name.is_empty())?;
    Some(qualified(name, &text("/etc/hosts").unwrap_or_default()).unwrap_or(name).to_owned())
}

/// The canonical name in the first line of `hosts` that lists `name`, if it is `name` with a domain.
fn qualified<'a>(name: &str, hosts: &'a str) -> Option<&'a str> {
    let lines = hosts.lines().map(|line| line.split('#').next().unwrap_or_default().split_whitespace().skip(1));
    let canonical =
        lines.filter(|names| names.clone().any(|other| other == name)).find_map(|mut names| names.next())?;
    canonical.strip_prefix(name)?.starts_with('.').then_some(canonical)
}

#[cfg(test)]
mod tests;
