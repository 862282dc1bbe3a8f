//! Stores an item of the protocol in a log entry or an image, with the bytes that it has on the
//! wire. The wire layouts never change. So commands that are rare use them, and need no layout of
//! their own.

use rkyv::rancor::{Fallible, Panic, ResultExt, Strategy};
use rkyv::with::{ArchiveWith, DeserializeWith, SerializeWith};
use rkyv::{Archive, Deserialize, Place};
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// Archives a field of `LEN` bytes as an array. Use it in the attribute `#[rkyv(with = …)]`.
#[derive(Debug)]
pub struct WireBytes<const LEN: usize>;

impl<T: IntoBytes + Immutable, const LEN: usize> ArchiveWith<T> for WireBytes<LEN> {
    type Archived = [u8; LEN];
    type Resolver = ();

    fn resolve_with(field: &T, (): (), out: Place<[u8; LEN]>) {
        const { assert!(size_of::<T>() == LEN) }
        let bytes: [u8; LEN] = field.as_bytes().try_into().expect("the field has LEN bytes");
        bytes.resolve([(); LEN], out);
    }
}

impl<T, S, const LEN: usize> SerializeWith<T, S> for WireBytes<LEN>
where
    T: IntoBytes + Immutable,
    S: Fallible + ?Sized,
{
    fn serialize_with(_: &T, _: &mut S) -> Result<(), S::Error> {
        Ok(())
    }
}

impl<T, D, const LEN: usize> DeserializeWith<[u8; LEN], T, D> for WireBytes<LEN>
where
    T: FromBytes,
    D: Fallible + ?Sized,
{
    fn deserialize_with(bytes: &[u8; LEN], _: &mut D) -> Result<T, D::Error> {
        Ok(read_item(bytes))
    }
}

/// Reads an item from its archived bytes.
pub(crate) fn read_item<T: FromBytes, const LEN: usize>(bytes: &[u8; LEN]) -> T {
    const { assert!(size_of::<T>() == LEN) }
    T::read_from_bytes(bytes).expect("the item has LEN bytes")
}

/// Copies a value out of a checked archive.
pub(crate) fn native<T>(archived: &impl Deserialize<T, Strategy<(), Panic>>) -> T {
    archived.deserialize(Strategy::wrap(&mut ())).always_ok()
}
