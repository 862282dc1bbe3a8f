//! What doors tell each other, and the exchange with the leader that passes it on.
//!
//! Doors of different releases can serve one sale. So a kind keeps its number and its meaning, and
//! a door ignores kinds that it does not know.

use sluice_client::{Client, Error, SaleName};
use sluice_protocol::door::{BulletinBytes, ExchangeItem, ExchangeReply, SIGN_OF_LIFE};
use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes};

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::FromRepr)]
#[repr(u8)]
pub(crate) enum BulletinKind {
    /// The door runs, and takes a share of the shop's rate.
    Alive = SIGN_OF_LIFE,
    /// The sender is new, and asks for all bans.
    Hello = 2,
    /// The door has taken `amount` tokens from the bucket of `subject` whose kind is `level`.
    Used = 3,
    /// The address `subject` has its ban number `level` until `amount`. Both are 0 after a lift.
    Ban = 4,
    /// A visitor waits in the line.
    Waiting = 5,
    /// The visitor whose turn is `subject` has given the seat back.
    Left = 7,
    /// The door finds the shop up, and `level` says how far its probe has got.
    ShopUp = 8,
}

#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Bulletin {
    kind: u8,
    pub(crate) level: u8,
    reserved: [u8; 2],
    /// A random number that the sender has chosen at its start.
    pub(crate) sender: U32,
    /// When it has happened, by the cluster's clock.
    pub(crate) time_ms: U64,
    pub(crate) amount: U64,
    pub(crate) subject: U128,
}

impl Bulletin {
    pub(crate) fn new(kind: BulletinKind, time_ms: u64) -> Self {
        Self { kind: kind as u8, time_ms: time_ms.into(), ..Self::new_zeroed() }
    }

    pub(crate) fn about(self, subject: u128, level: u8, amount: u64) -> Self {
        Self { subject: subject.into(), level, amount: amount.into(), ..self }
    }

    pub(crate) fn kind(&self) -> Option<BulletinKind> {
        BulletinKind::from_repr(self.kind)
    }
}

/// Posts bulletins, and reads each of the others once.
pub(crate) struct BulletinReader {
    client: Client,
    sale: SaleName,
    sender: u32,
    board: u64,
    cursor: u64,
    /// Whether the ledger has only the name of the drop.
    pub(crate) has_ended: bool,
}

/// The result of one exchange.
pub(crate) struct Exchanged {
    pub(crate) reply: Box<ExchangeReply>,
    /// The bulletins of other senders.
    pub(crate) news: Vec<Bulletin>,
    /// Whether another process leads, which may lack the earlier bulletins.
    pub(crate) is_new_board: bool,
}

impl BulletinReader {
    pub(crate) fn new(client: Client, sale: SaleName) -> Self {
        Self::of_sender(client, sale, new_sender())
    }

    /// A door is the same sender in all its rooms.
    pub(crate) fn of_sender(client: Client, sale: SaleName, sender: u32) -> Self {
        Self { client, sale, sender, board: 0, cursor: 0, has_ended: false }
    }

    /// `None` if the sale does not exist.
    pub(crate) async fn exchange(&mut self, own: &[Bulletin]) -> Result<Option<Exchanged>, Error> {
        let encode = |bulletin: &Bulletin| -> BulletinBytes {
            zerocopy::transmute!(Bulletin { sender: self.sender.into(), ..*bulletin })
        };
        let own: Vec<_> = own.iter().map(encode).collect();
        let mut item = Box::new(ExchangeItem::new(self.sale, self.board, self.cursor, &own));
        item.set_ended(self.has_ended);
        let Some(reply) = self.client.exchange_bulletins(&item).await? else { return Ok(None) };
        let is_new_board = reply.board.get() != self.board;
        self.board = reply.board.get();
        self.cursor = reply.cursor.get();
        let all =
            reply.bulletins().iter().map(|bytes| -> Bulletin { zerocopy::transmute!(*bytes) });
        let news = all.filter(|bulletin| bulletin.sender.get() != self.sender).collect();
        Ok(Some(Exchanged { reply, news, is_new_board }))
    }
}

pub(crate) fn new_sender() -> u32 {
    getrandom::u32().expect("the operating system provides random bytes")
}
