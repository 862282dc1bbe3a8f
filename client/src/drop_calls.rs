//! Changes, steers and reads drops, for the programs of Sluice. This module is internal.

use sluice_protocol::drops::{
    CHANGE_BYTES_MAX, ChangeHead, CommitDropItem, DoorCensus, DropChange, DropDraws, DropFault,
    DropHistory, DropPartItem, DropPieceReply, DropProduct, DropRefusal, DropStatus, DropSubject,
    EndedDrop, ListSummary, MemoPage, PARTS_PER_FRAME_MAX, Packed, ProductPage, ReadDropItem,
    RefusedBuyers, RoundPage, RoundView, SteerAction, SteerSaleItem, TitlePage, WaitingCartView,
};
use sluice_protocol::limits::is_time_ms;
use sluice_protocol::lots::{LotPage, LotSummary};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, DropRound, ProductId, ProductKey, Status, UserId};

use crate::Client;
use crate::error::Error;
use crate::ticket_issuer::new_key_secret;

/// The calls about one drop. Each fails like [`Client::put_sale`].
///
/// A list is read in pages. To have all of one revision, read the status before and after.
#[derive(Clone, Copy, Debug)]
pub struct DropCalls<'a> {
    pub client: &'a Client,
    pub name: SaleName,
}

impl DropCalls<'_> {
    /// Makes a change if the drop has this revision, which is 0 for a new one. Returns the revision
    /// that follows. Fails with [`Error::NeedsUpgrade`] if a node lacks one of its settings.
    pub async fn change(
        self,
        revision: u64,
        change: &DropChange,
    ) -> Result<Result<u64, DropRefusal>, Error> {
        self.change_as("", revision, change).await
    }

    /// Only the client of a node can choose the author.
    pub async fn change_as(
        self,
        author: &str,
        revision: u64,
        change: &DropChange,
    ) -> Result<Result<u64, DropRefusal>, Error> {
        self.send_change(revision, change, |item| item.with_author(author)).await
    }

    /// Returns the refusal that [`Self::change`] would get, and changes nothing.
    pub async fn preview(
        self,
        revision: u64,
        change: &DropChange,
    ) -> Result<Option<DropRefusal>, Error> {
        Ok(self.send_change(revision, change, CommitDropItem::as_preview).await?.err())
    }

    /// The answer is `Done`, `UnknownSale` or a [`DropRefusal`].
    pub async fn steer(self, action: &SteerAction) -> Result<Answer, Error> {
        self.steer_as("", action).await
    }

    /// Only the client of a node can choose the author.
    pub async fn steer_as(self, author: &str, action: &SteerAction) -> Result<Answer, Error> {
        let item = SteerSaleItem::new(self.name, action).ok_or(Error::InvalidSetting {
            setting: "message or testers",
            got: "too long".to_owned(),
            allowed: "a message of up to 200 bytes without NUL, and up to 16 testers",
        })?;
        self.client.answer_to(RequestItems::SteerSale(&item.with_author(author))).await
    }

    /// `None` if no sale has the name.
    pub async fn status(self) -> Result<Option<(DropStatus, LedgerPosition)>, Error> {
        self.read(DropSubject::Status, 0).await
    }

    /// The name of the other sale in a refusal.
    pub async fn name_of_sale(self, id: u64) -> Result<Option<SaleName>, Error> {
        let by_id = Self { name: SaleName::NONE, ..self };
        Ok(by_id.read::<DropStatus>(DropSubject::Status, id).await?.map(|(status, _)| status.name))
    }

    /// Empty if the sale does not exist.
    pub async fn draws(self) -> Result<DropDraws, Error> {
        self.read_or_default(DropSubject::Draws, 0).await
    }

    /// `None` unless the ledger has removed a drop with this name, and still knows the name.
    pub async fn ended(self) -> Result<Option<EndedDrop>, Error> {
        Ok(self.read(DropSubject::Ended, 0).await?.map(|(ended, _)| ended))
    }

    /// Empty if the sale has no line.
    pub async fn lots(self) -> Result<LotSummary, Error> {
        self.read_or_default(DropSubject::Lots, 0).await
    }

    /// Each address with its lots.
    pub async fn lots_of_addresses(self) -> Result<Vec<(u64, u32)>, Error> {
        let mut all = Vec::new();
        let mut next = Some(1);
        while let Some(from) = next {
            let page: LotPage = self.read_or_default(DropSubject::Lots, from).await?;
            all.extend(page.addresses);
            next = page.next;
        }
        Ok(all)
    }

    /// The lists of waiting carts that have not ended. That of a trial is first.
    pub async fn lists(self) -> Result<Vec<ListSummary>, Error> {
        self.read_or_default(DropSubject::Lists, 0).await
    }

    /// The first carts that wait for this product in the first of [`Self::lists`].
    pub async fn first_carts(self, product: ProductId) -> Result<Vec<WaitingCartView>, Error> {
        self.read_or_default(DropSubject::FirstCarts, product.0).await
    }

    /// The waiting carts of a user in all drops, whatever the name of this one is.
    pub async fn carts_of_user(self, user: UserId) -> Result<Vec<WaitingCartView>, Error> {
        Self { name: SaleName::NONE, ..self }
            .read_or_default(DropSubject::CartsOfUser, user.0)
            .await
    }

    pub async fn memo(self) -> Result<Vec<u8>, Error> {
        self.list(DropSubject::Memo, |page: MemoPage| (page.bytes, page.next)).await
    }

    /// Empty if the sale is no drop.
    pub async fn history(self) -> Result<DropHistory, Error> {
        Ok(self.read(DropSubject::History, 0).await?.unwrap_or_default().0)
    }

    /// The titles of all products, whatever the name of the drop is.
    pub async fn titles(self) -> Result<Vec<(ProductKey, String)>, Error> {
        self.list(DropSubject::Titles, |page: TitlePage| (page.titles, page.next)).await
    }

    /// It grows with each change of a title, and is 0 before the first.
    pub async fn title_version(self) -> Result<u64, Error> {
        let read = self.read::<TitlePage>(DropSubject::Titles, u64::MAX).await?;
        Ok(read.map_or(0, |(page, _)| page.version))
    }

    /// `None` if the leader counts none.
    pub async fn refused_buyers(
        self,
        round: Option<DropRound>,
    ) -> Result<Option<RefusedBuyers>, Error> {
        Ok(self.read(DropSubject::Refusals(round), 0).await?.and_then(|(buyers, _)| buyers))
    }

    /// The doors that serve its waiting room.
    pub async fn doors(self) -> Result<DoorCensus, Error> {
        Ok(self.read(DropSubject::Doors, 0).await?.ok_or(Error::Unanswered)?.0)
    }

    /// The bytes by which the ledger may still grow. `None` if the leader names no limit.
    pub async fn ledger_room_bytes(self) -> Result<Option<u64>, Error> {
        let item = ReadDropItem::new(self.name, DropSubject::Refusals(None), 0);
        let reply = self.client.send(RequestItems::ReadDrop(&item)).await?;
        let answer = reply.rows::<DropPieceReply>().first().ok_or(Error::Unanswered)?.answer;
        let [bytes, ..] = answer.numbers();
        Ok((answer.status() == Some(Status::Done) && bytes > 0).then_some(bytes))
    }

    pub async fn rounds(self) -> Result<Vec<RoundView>, Error> {
        self.list(DropSubject::Rounds, |page: RoundPage| (page.rounds, page.next)).await
    }

    /// With the results of one round, or else of all but the trials.
    pub async fn products(self, round: Option<DropRound>) -> Result<Vec<DropProduct>, Error> {
        self.list(DropSubject::Products(round), |page: ProductPage| (page.products, page.next))
            .await
    }

    async fn send_change(
        self,
        revision: u64,
        change: &DropChange,
        finish: impl FnOnce(CommitDropItem) -> CommitDropItem,
    ) -> Result<Result<u64, DropRefusal>, Error> {
        // A start in seconds would be in 1970, and the drop would sell at once.
        let calendar = &change.terms.calendar;
        let moved = calendar.moved.iter().flat_map(|slot| [slot.opens_ms, slot.closes_ms]);
        if !moved.chain([calendar.opens_ms, calendar.closes_ms]).all(is_time_ms) {
            return Ok(Err(DropFault::BadCalendar.into()));
        }
        let packed = ChangeHead::of(change).pack_change(change);
        if packed.len() > CHANGE_BYTES_MAX {
            return Ok(Err(DropFault::Malformed.into()));
        }
        let number = u64::from_le_bytes(*new_key_secret().0.first_chunk().expect("8 of 32 bytes"));
        for parts in DropPartItem::split(number, &packed).chunks(PARTS_PER_FRAME_MAX) {
            // The commit finds out whether all have arrived.
            let reply = self.client.send(RequestItems::StageDrop(parts)).await?;
            let Some(first) = reply.rows::<Answer>().first() else { continue };
            if first.needs_upgrade() || fault_in(first) == Some(DropFault::UnknownSetting) {
                return Err(Error::NeedsUpgrade);
            }
        }
        let item = CommitDropItem::new(self.name, revision, number, packed.len(), new_key_secret());
        let answer = self.client.answer_to(RequestItems::CommitDrop(&finish(item))).await?;
        match answer.status() {
            Some(Status::Done) => Ok(Ok(answer.numbers()[0])),
            _ => DropRefusal::of(&answer).map(Err).ok_or(Error::Unanswered),
        }
    }

    /// Empty if the sale does not exist, or is no drop.
    async fn list<Page: Packed, T>(
        self,
        subject: DropSubject,
        split: fn(Page) -> (Vec<T>, Option<u64>),
    ) -> Result<Vec<T>, Error> {
        let mut all = Vec::new();
        let mut next = Some(0);
        while let Some(from) = next {
            let Some((page, _)) = self.read(subject, from).await? else { return Ok(Vec::new()) };
            let (elements, following) = split(page);
            all.extend(elements);
            next = following;
        }
        Ok(all)
    }

    /// The default if the sale does not exist.
    async fn read_or_default<T: Packed + Default>(
        self,
        subject: DropSubject,
        from: u64,
    ) -> Result<T, Error> {
        Ok(self.read(subject, from).await?.map(|(value, _)| value).unwrap_or_default())
    }

    async fn read<T: Packed>(
        self,
        subject: DropSubject,
        from: u64,
    ) -> Result<Option<(T, LedgerPosition)>, Error> {
        let item = ReadDropItem::new(self.name, subject, from);
        let has_terms = matches!(subject, DropSubject::Status | DropSubject::Products(_));
        let whole = if has_terms { item.with_added_settings() } else { item };
        let reply = self.client.send(RequestItems::ReadDrop(&whole)).await?;
        let rows = reply.rows::<DropPieceReply>();
        let answer = rows.first().ok_or(Error::Unanswered)?.answer;
        if answer.status() != Some(Status::Done) {
            return Ok(None);
        }
        let packed: Vec<u8> = rows.iter().flat_map(DropPieceReply::piece).copied().collect();
        Ok(Some((T::from_packed(&packed).ok_or(Error::Unanswered)?, answer.as_of())))
    }
}

fn fault_in(answer: &Answer) -> Option<DropFault> {
    DropRefusal::of(answer).map(|refusal| refusal.fault)
}
