//! The bodies of three frames: the hello, which is the client's first frame, the welcome, which is
//! the server's first frame, and the fault, which is the server's last frame.

use zerocopy::little_endian::{U16, U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::error::DecodeError;
use crate::ids::{ClusterId, NodeId};
use crate::limits::{ADDRESS_MAX, CLIENT_NAME_MAX, CREDENTIALS_MAX, FAULT_TEXT_MAX, limits};
use crate::wire_type::{WireForm, WireType, layouts};

limits! {
    /// The largest body of a hello frame in bytes.
    pub const HELLO_BODY_MAX: usize = size_of::<RawHello>() + CLIENT_NAME_MAX + CREDENTIALS_MAX;

    /// The largest body of a welcome frame in bytes.
    pub const WELCOME_BODY_MAX: usize = size_of::<RawWelcome>() + ADDRESS_MAX;

    /// The largest body of a fault frame in bytes.
    pub const FAULT_BODY_MAX: usize = size_of::<RawFault>() + FAULT_TEXT_MAX;
}

#[doc(hidden)]
pub const BODY_FORMS: [WireForm; 3] = [RawHello::FORM, RawWelcome::FORM, RawFault::FORM];

layouts! {
    /// The body of a hello, kind 0x01. The name and the credentials follow these fields.
    struct RawHello: Debug {
        /// The lowest version of the protocol that the client supports.
        version_min: u8,
        /// The highest one.
        version_max: u8,
        /// The length of the client's name, which is for the server's log.
        name_len: u8,
        reserved_a: u8 as WireForm::Reserved,
        /// The length of the token of an account, in ASCII. 0 = no token.
        credentials_len: U16,
        reserved_b: [u8; 2] as WireForm::Reserved,
    }
}

/// The client's first frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hello<'a> {
    /// The lowest protocol version that the client supports.
    pub version_min: u8,
    /// The highest protocol version that the client supports.
    pub version_max: u8,
    /// The client's name, which the server writes to its log.
    pub name: &'a str,
    /// The token of the client's account. Empty if the client has none.
    pub credentials: &'a [u8],
}

impl<'a> Hello<'a> {
    /// Decodes the body of a hello frame.
    ///
    /// # Errors
    /// Reserved bytes are not zero, a length exceeds its limit, the body has the wrong length, or
    /// the name is not UTF-8.
    pub fn decode(body: &'a [u8]) -> Result<Self, DecodeError> {
        let (raw, rest) = split_header::<RawHello>(body)?;
        if raw.reserved_a != 0 {
            return Err(DecodeError::ReservedNotZero { offset: 3 });
        }
        if raw.reserved_b != [0; 2] {
            return Err(DecodeError::ReservedNotZero { offset: 6 });
        }
        let name_len = check_limit(usize::from(raw.name_len), CLIENT_NAME_MAX)?;
        let credentials_len = check_limit(usize::from(raw.credentials_len.get()), CREDENTIALS_MAX)?;
        check_len(body, size_of::<RawHello>() + name_len + credentials_len)?;
        let (name, credentials) = rest.split_at(name_len);
        Ok(Self {
            version_min: raw.version_min,
            version_max: raw.version_max,
            name: parse_text(name)?,
            credentials,
        })
    }

    /// Appends the encoded body of a hello frame.
    ///
    /// # Panics
    /// If the name or the credentials exceed their limits. The caller must check this.
    pub fn encode(&self, out: &mut Vec<u8>) {
        assert!(self.name.len() <= CLIENT_NAME_MAX && self.credentials.len() <= CREDENTIALS_MAX);
        let raw = RawHello {
            version_min: self.version_min,
            version_max: self.version_max,
            name_len: self.name.len() as u8,
            reserved_a: 0,
            credentials_len: U16::new(self.credentials.len() as u16),
            reserved_b: [0; 2],
        };
        out.extend_from_slice(raw.as_bytes());
        out.extend_from_slice(self.name.as_bytes());
        out.extend_from_slice(self.credentials);
    }
}

layouts! {
    /// The body of a welcome, kind 0x81. `leader_address` follows these fields, as `host:port`.
    struct RawWelcome: Debug {
        /// Of this connection.
        version: u8,
        /// 0 = the address is not known, or this node is the leader.
        leader_address_len: u8,
        /// The most items in a frame.
        items_max: U16,
        /// The longest body of a request.
        body_max: U32,
        /// The most unanswered frames. 64 by default.
        frames_in_flight_max: U32,
        reserved: [u8; 4] as WireForm::Reserved,
        /// The id of the cluster. It must be the same when the client connects again.
        cluster: U128,
        /// The node that answers.
        node: U64,
        /// 0 = not known.
        leader: U64,
        /// Ledger time.
        time_ms: U64,
    }
}

/// The server's first frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Welcome<'a> {
    /// The protocol version of this connection.
    pub version: u8,
    /// The largest number of items per frame.
    pub items_max: u16,
    /// The largest request body in bytes.
    pub body_max: u32,
    /// The largest number of unanswered frames on this connection. When it is reached, the server
    /// stops reading.
    pub frames_in_flight_max: u32,
    /// The cluster id.
    pub cluster: ClusterId,
    /// The id of this node.
    pub node: NodeId,
    /// The id of the leader. 0 if it is unknown.
    pub leader: NodeId,
    /// The address of the leader as host:port. Empty if it is unknown, or if this node is the
    /// leader.
    pub leader_address: &'a str,
    /// The server's ledger time, in milliseconds since 1970.
    pub time_ms: u64,
}

impl<'a> Welcome<'a> {
    /// Decodes the body of a welcome frame.
    ///
    /// # Errors
    /// Reserved bytes are not zero, the body has the wrong length, or the address is not UTF-8.
    pub fn decode(body: &'a [u8]) -> Result<Self, DecodeError> {
        let (raw, rest) = split_header::<RawWelcome>(body)?;
        if raw.reserved != [0; 4] {
            return Err(DecodeError::ReservedNotZero { offset: 12 });
        }
        check_len(body, size_of::<RawWelcome>() + usize::from(raw.leader_address_len))?;
        Ok(Self {
            version: raw.version,
            items_max: raw.items_max.get(),
            body_max: raw.body_max.get(),
            frames_in_flight_max: raw.frames_in_flight_max.get(),
            cluster: ClusterId(raw.cluster.get()),
            node: NodeId(raw.node.get()),
            leader: NodeId(raw.leader.get()),
            leader_address: parse_text(rest)?,
            time_ms: raw.time_ms.get(),
        })
    }

    /// Appends the encoded body of a welcome frame.
    ///
    /// # Panics
    /// If the address exceeds [`ADDRESS_MAX`]. The caller must check this.
    pub fn encode(&self, out: &mut Vec<u8>) {
        assert!(self.leader_address.len() <= ADDRESS_MAX);
        let raw = RawWelcome {
            version: self.version,
            leader_address_len: self.leader_address.len() as u8,
            items_max: U16::new(self.items_max),
            body_max: U32::new(self.body_max),
            frames_in_flight_max: U32::new(self.frames_in_flight_max),
            reserved: [0; 4],
            cluster: U128::new(self.cluster.0),
            node: U64::new(self.node.0),
            leader: U64::new(self.leader.0),
            time_ms: U64::new(self.time_ms),
        };
        out.extend_from_slice(raw.as_bytes());
        out.extend_from_slice(self.leader_address.as_bytes());
    }
}

layouts! {
    /// The body of a fault, kind 0xFF. A text for people follows these fields.
    struct RawFault: Debug {
        /// The [`FaultCode`](crate::FaultCode).
        code: U16,
        text_len: U16,
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

/// The server's last frame, with the reason why it closes the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProtocolFault<'a> {
    /// The number of a [`crate::FaultCode`]. It may be one that only newer versions know.
    pub code: u16,
    /// An explanation for people.
    pub text: &'a str,
}

impl<'a> ProtocolFault<'a> {
    /// Decodes the body of a fault frame.
    ///
    /// # Errors
    /// Reserved bytes are not zero, the text exceeds its limit, the body has the wrong length, or
    /// the text is not UTF-8.
    pub fn decode(body: &'a [u8]) -> Result<Self, DecodeError> {
        let (raw, rest) = split_header::<RawFault>(body)?;
        if raw.reserved != [0; 4] {
            return Err(DecodeError::ReservedNotZero { offset: 4 });
        }
        let text_len = check_limit(usize::from(raw.text_len.get()), FAULT_TEXT_MAX)?;
        check_len(body, size_of::<RawFault>() + text_len)?;
        Ok(Self { code: raw.code.get(), text: parse_text(rest)? })
    }

    /// Appends the encoded body of a fault frame. A longer text is truncated at a character
    /// boundary.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let end = self.text.floor_char_boundary(FAULT_TEXT_MAX);
        let text = &self.text[..end];
        let raw = RawFault {
            code: U16::new(self.code),
            text_len: U16::new(text.len() as u16),
            reserved: [0; 4],
        };
        out.extend_from_slice(raw.as_bytes());
        out.extend_from_slice(text.as_bytes());
    }
}

/// Splits a body into its fields of fixed size and the texts after them.
fn split_header<T: FromBytes + KnownLayout + Immutable + Unaligned>(
    body: &[u8],
) -> Result<(&T, &[u8]), DecodeError> {
    T::ref_from_prefix(body).map_err(|_| DecodeError::BadLength {
        got: body.len() as u32,
        expected: size_of::<T>() as u32,
    })
}

fn check_len(body: &[u8], expected: usize) -> Result<(), DecodeError> {
    if body.len() == expected {
        Ok(())
    } else {
        Err(DecodeError::BadLength { got: body.len() as u32, expected: expected as u32 })
    }
}

fn check_limit(got: usize, limit: usize) -> Result<usize, DecodeError> {
    if got <= limit {
        Ok(got)
    } else {
        Err(DecodeError::BadLength { got: got as u32, expected: limit as u32 })
    }
}

fn parse_text(bytes: &[u8]) -> Result<&str, DecodeError> {
    std::str::from_utf8(bytes).map_err(|_| DecodeError::BadText)
}
