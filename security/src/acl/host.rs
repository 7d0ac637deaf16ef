//! The host of an ACL: all clients, one IP address, or a subnet in CIDR notation (KIP-1276).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use super::WILDCARD;

/// The length of the prefix `::ffff:0:0/96`, under which IPv6 represents IPv4 addresses.
const IPV4_MAPPED_BITS: u8 = 96;

/// The clients to which an ACL applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Host {
    /// [`WILDCARD`].
    Any,
    /// A subnet, or a single address.
    Subnet(Subnet),
}

/// The addresses of one family that share a prefix. A single address has the longest prefix. Subnets sort by prefix length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subnet {
    prefix_length: u8,
    /// The bits after the prefix are zero.
    network: IpAddr,
}

/// Why the host of an ACL matches no client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostError {
    /// Text without a slash, such as a host name. Kafka stores such an ACL, and never resolves the name.
    #[error("{0:?} is not an IP address: use an address such as 10.0.0.1 or ::1, a subnet such as 10.0.0.0/8, or *")]
    NotAnAddress(String),
    /// Text with a slash. Kafka rejects such an ACL.
    #[error(
        "{0:?} is not a subnet in CIDR notation: use an IPv4 address with a prefix length up to 32, such as 10.0.0.0/8, \
         or an IPv6 address with one up to 128, such as 2001:db8::/32"
    )]
    InvalidSubnet(String),
}

impl FromStr for Host {
    type Err = HostError;

    fn from_str(text: &str) -> Result<Host, HostError> {
        if text == WILDCARD {
            return Ok(Host::Any);
        }
        let subnet = match text.split_once('/') {
            Some((address, length)) => {
                Subnet::parse(address, length).ok_or_else(|| HostError::InvalidSubnet(text.to_owned()))?
            }
            None => {
                let address: IpAddr = text.parse().map_err(|_| HostError::NotAnAddress(text.to_owned()))?;
                Subnet::of_address(address.to_canonical())
            }
        };
        Ok(Host::Subnet(subnet))
    }
}

impl Host {
    /// Checks that a broker would store an ACL with this host.
    ///
    /// # Errors
    /// [`HostError::InvalidSubnet`].
    pub fn check_storable(text: &str) -> Result<(), HostError> {
        match text.parse::<Host>() {
            Ok(_) | Err(HostError::NotAnAddress(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Whether it includes a client with this address.
    pub(super) fn contains(self, client: IpAddr) -> bool {
        match self {
            Host::Any => true,
            Host::Subnet(subnet) => Subnet::around(client.to_canonical(), subnet.prefix_length) == Some(subnet),
        }
    }
}

impl Subnet {
    /// As in Kafka, the bits of the address after the prefix are ignored.
    fn parse(address: &str, length: &str) -> Option<Subnet> {
        let address: IpAddr = address.parse().ok()?;
        let length: u8 = length.parse().ok().filter(|_| !length.starts_with('+'))?;
        // An IPv4 client is compared by its IPv4 address, even if it has connected to an IPv6 socket.
        let canonical = address.to_canonical();
        Subnet::around(canonical, if canonical == address { length } else { length.checked_sub(IPV4_MAPPED_BITS)? })
    }

    /// The subnet that has only this address.
    pub(super) fn of_address(address: IpAddr) -> Subnet {
        Subnet { prefix_length: if address.is_ipv4() { 32 } else { 128 }, network: address }
    }

    /// The subnet with this prefix length that contains `address`; `None` if the address is shorter than the prefix.
    pub(super) fn around(address: IpAddr, prefix_length: u8) -> Option<Subnet> {
        let host_bits = u32::from(Subnet::of_address(address).prefix_length.checked_sub(prefix_length)?);
        let network = match address {
            IpAddr::V4(address) => (address & Ipv4Addr::from_bits(u32::MAX.unbounded_shl(host_bits))).into(),
            IpAddr::V6(address) => (address & Ipv6Addr::from_bits(u128::MAX.unbounded_shl(host_bits))).into(),
        };
        Some(Subnet { prefix_length, network })
    }

    /// A value that sorts before or with every subnet of this prefix length, and after all with a shorter one.
    pub(super) fn lower_bound(prefix_length: u8) -> Subnet {
        Subnet { prefix_length, network: Ipv4Addr::UNSPECIFIED.into() }
    }

    pub(super) fn prefix_length(self) -> u8 {
        self.prefix_length
    }
}

#[cfg(test)]
mod tests;
