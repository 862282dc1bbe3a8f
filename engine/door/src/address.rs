//! Finds out where a request comes from, and groups addresses for the limits.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use hyper::HeaderMap;
use hyper::header::HeaderName;
use ipnet::IpNet;

pub(crate) const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
pub(crate) const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// An address or a network of proxies whose headers are true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrustedProxy(IpNet);

impl FromStr for TrustedProxy {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let single = text.parse::<IpAddr>().map(|address| IpNet::from(address.to_canonical()));
        match single.or_else(|_| text.parse::<IpNet>()) {
            Ok(network) if network.prefix_len() == 0 => {
                Err("with this network, each visitor could choose an address: name your proxies")
            }
            Ok(network) => Ok(Self(network)),
            Err(_) => Err("expected an address or a network, such as 10.0.0.7 or 10.0.0.0/8"),
        }
    }
}

/// What limits count as one address: an IPv4 address, or the first 64 bits of an IPv6 address,
/// because one household has all addresses that begin with them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Subscriber(pub(crate) u128);

impl Subscriber {
    pub(crate) fn of(address: IpAddr) -> Self {
        match address.to_canonical() {
            IpAddr::V4(address) => Self(address.to_ipv6_mapped().to_bits()),
            IpAddr::V6(address) => Self(address.to_bits() >> 64 << 64),
        }
    }

    /// An IPv4 address gets the number of a network that IPv6 does not assign.
    pub(crate) fn to_number(self) -> u64 {
        (self.0 >> 64) as u64 | self.0 as u64
    }

    pub(crate) fn from_number(number: u64) -> Self {
        let is_version_4 = Ipv6Addr::from_bits(number.into()).to_ipv4_mapped().is_some();
        Self(if is_version_4 { number.into() } else { u128::from(number) << 64 })
    }

    /// Its network: the first 24 bits of IPv4, or the first 48 of IPv6.
    pub(crate) fn network(self) -> u128 {
        let is_version_4 = Ipv6Addr::from_bits(self.0).to_ipv4_mapped().is_some();
        let own_bits = if is_version_4 { 8 } else { 80 };
        self.0 >> own_bits << own_bits
    }
}

impl fmt::Display for Subscriber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Ipv6Addr::from_bits(self.0).to_canonical() {
            IpAddr::V4(address) => write!(f, "{address}"),
            IpAddr::V6(address) => write!(f, "{address}/64"),
        }
    }
}

impl FromStr for Subscriber {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let address = text.trim().trim_end_matches("/64").parse();
        address.map(Self::of).map_err(|_| "expected an address, such as 203.0.113.7")
    }
}

/// What staff can ban: one address, or all with a *prefix*. That is the first 24 bits of IPv4, or
/// the first 56 of IPv6, which a provider often gives to one customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AddressRange {
    first: Subscriber,
    is_prefix: bool,
}

impl AddressRange {
    pub(crate) fn prefix_of(address: Subscriber) -> Self {
        Self { first: Subscriber::from_number(address.to_number() & !0xff), is_prefix: true }
    }

    /// A prefix has 256.
    pub fn addresses(self) -> impl Iterator<Item = Subscriber> {
        let last = if self.is_prefix { 0xff } else { 0 };
        (0..=last).map(move |nth| Subscriber::from_number(self.first.to_number() + nth))
    }
}

impl From<Subscriber> for AddressRange {
    fn from(first: Subscriber) -> Self {
        Self { first, is_prefix: false }
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Ipv6Addr::from_bits(self.first.0).to_canonical() {
            _ if !self.is_prefix => self.first.fmt(f),
            IpAddr::V4(address) => write!(f, "{address}/24"),
            IpAddr::V6(address) => write!(f, "{address}/56"),
        }
    }
}

impl FromStr for AddressRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim().parse::<IpNet>().map(|it| (it.addr(), it.prefix_len())) {
            Ok((address @ IpAddr::V4(_), 24) | (address @ IpAddr::V6(_), 56)) => {
                Ok(Self::prefix_of(Subscriber::of(address)))
            }
            _ => text.parse::<Subscriber>().map(Self::from).or(Err(
                "expected an address such as 203.0.113.7, or a prefix: /24 for IPv4, or /56 for IPv6",
            )),
        }
    }
}

/// The other end of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DoorPeer {
    pub(crate) address: IpAddr,
    pub(crate) is_trusted: bool,
    pub(crate) has_tls: bool,
}

/// The visitor who has sent a request, perhaps through proxies.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestOrigin {
    pub(crate) address: IpAddr,
    pub(crate) is_https: bool,
}

impl DoorPeer {
    pub(crate) fn new(address: IpAddr, has_tls: bool, proxies: &[TrustedProxy]) -> Self {
        let address = address.to_canonical();
        Self { address, is_trusted: is_trusted(address, proxies), has_tls }
    }

    /// Each proxy appends its peer to `X-Forwarded-For`. So the last address that is no trusted
    /// proxy is the visitor's, and the visitor may have invented all before it.
    pub(crate) fn origin(self, headers: &HeaderMap, proxies: &[TrustedProxy]) -> RequestOrigin {
        let mut address = self.address;
        if !self.is_trusted {
            return RequestOrigin { address, is_https: self.has_tls };
        }
        let lists = headers.get_all(FORWARDED_FOR).iter().rev();
        for hop in lists.flat_map(|list| list.as_bytes().rsplit(|byte| *byte == b',')) {
            let Some(hop) = parse_hop(hop) else { break };
            address = hop;
            if !is_trusted(hop, proxies) {
                break;
            }
        }
        let is_https = match headers.get(FORWARDED_PROTO) {
            Some(scheme) => scheme.as_bytes().starts_with(b"https") || scheme == "wss",
            None => self.has_tls,
        };
        RequestOrigin { address, is_https }
    }
}

impl RequestOrigin {
    pub(crate) fn subscriber(self) -> Subscriber {
        Subscriber::of(self.address)
    }
}

fn is_trusted(address: IpAddr, proxies: &[TrustedProxy]) -> bool {
    proxies.iter().any(|proxy| proxy.0.contains(&address))
}

/// Some load balancers add the port.
fn parse_hop(hop: &[u8]) -> Option<IpAddr> {
    let hop = std::str::from_utf8(hop).ok()?.trim();
    let address = hop.parse().or_else(|_| hop.parse::<SocketAddr>().map(|it| it.ip()));
    Some(address.ok()?.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn visitor(peer: &str, lists: &[&str]) -> String {
        let proxies = ["10.0.0.0/8".parse().unwrap()];
        let mut headers = HeaderMap::new();
        for list in lists {
            headers.append(FORWARDED_FOR, list.as_bytes().try_into().unwrap());
        }
        let peer = DoorPeer::new(peer.parse().unwrap(), false, &proxies);
        peer.origin(&headers, &proxies).address.to_string()
    }

    #[test]
    fn only_the_addresses_that_trusted_proxies_have_added_count() {
        assert_eq!(visitor("192.0.2.1", &["198.51.100.1"]), "192.0.2.1");
        assert_eq!(visitor("10.0.0.1", &["198.51.100.1, 192.0.2.1, 10.0.0.2"]), "192.0.2.1");
        assert_eq!(visitor("10.0.0.1", &["198.51.100.1", "192.0.2.1:4711"]), "192.0.2.1");
        assert_eq!(visitor("::ffff:10.0.0.1", &["é, [2001:db8::1]:80"]), "2001:db8::1");
        assert_eq!(visitor("10.0.0.1", &["198.51.100.1, unknown"]), "10.0.0.1");
    }

    #[test]
    fn an_ipv6_household_is_one_address_in_a_network_of_48_bits() {
        let of = |text: &str| text.parse::<Subscriber>().unwrap();
        assert_eq!(of("2001:db8:1:2::9"), of("2001:db8:1:2:ffff::1"));
        assert_eq!(of("2001:db8:1:2::9"), of(&of("2001:db8:1:2::9").to_string()));
        assert_eq!(of("2001:db8:1:2::9").network(), of("2001:db8:1:3::9").network());
        assert_ne!(of("2001:db8:1:2::9").network(), of("2001:db8:2:2::9").network());
        assert_eq!(of("192.0.2.1").network(), of("::ffff:192.0.2.200").network());
        assert_ne!(of("192.0.2.1").network(), of("192.0.3.1").network());
    }
}
