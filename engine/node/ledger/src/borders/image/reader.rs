//! Reads an image without building a ledger. Returns the products, the reservations that took
//! units, the counts, the returns, the folded records and the refunds, each with its texts. Stock
//! statements use it.
//!
//! The reader processes one section at a time. So its memory is limited to one section and one id
//! per product, independent of the size of the state. It checks the checksums of the sections, but
//! does not make all the checks that loading a ledger requires. For example, it does not check
//! whether the counters of a product match its reservations. The caller must do this.
//!
//! Deliberately not here: refused ids, tombstones, restocks and write-offs, which hold no units,
//! and consumer groups, sales and bans.

use sluice_protocol::ReservationState::{self, Cancelled, Confirmed, Expired, Held};
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::folded::FoldedSales;
use sluice_protocol::payment::RefundCause;
use sluice_protocol::response::{ProductView, ReservationView};
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{ProductId, ReservationId, UserId};

use super::section::{access_archive, open_section, read_header, read_products};
use super::{ImageHeader, SectionKind};
use crate::rules::groups::ArchivedGroupSection;
use crate::rules::rooms::RoomRow;
use crate::state::catalogue::{LedgerProduct, LedgerSale};
use crate::state::limits::BanRow;
use crate::state::records::{FoldedExtras, ForgottenLoader, IdUse, OutcomeRecord};
use crate::vocabulary::image_parts::ArchivedRowSection;
use crate::vocabulary::image_parts::ImageError::{self, Damaged};

/// A row that the reader returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImageRow {
    /// A product. It is returned before its reservations, so its `earliest_return_ms` ignores the
    /// holds that have their own deadlines.
    Product(ProductView, ImageProduct),
    /// A reservation that is held, confirmed, cancelled or expired, as of the last event. A hold
    /// whose deadline has passed is returned as held until a sweep has expired it.
    Reservation(ReservationState, ReservationView),
    /// A count that was applied.
    Count(ImageCount),
    /// A portion of a return, as its event with the log index 0.
    Return(Event),
    /// A portion of a folded record.
    Folded(ImageFoldedPortion),
    /// A refund, with the sequence of its event. Its texts have both ids.
    Refund(u64, RefundCause),
}

/// What the ledger keeps of one portion of a folded order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImageFoldedPortion {
    /// The id of the order.
    pub order: ReservationId,
    /// The version that was sold. 0 if it is unknown.
    pub version: u16,
    /// The sold product.
    pub product: ProductId,
    /// The buyer.
    pub user: UserId,
    /// The sold units, with those that have come back.
    pub quantity: u32,
    /// The sequence of its confirmation.
    pub sequence: u64,
    /// The ledger time of its confirmation.
    pub time_ms: u64,
    /// Whether it is portion 1.
    pub is_first: bool,
    /// Whether this product is a component of another portion.
    pub is_component: bool,
}

/// What an image says about a product, besides its view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImageProduct {
    /// The sums of its folded reservations.
    pub folded: FoldedSales,
    /// The held units that counts have not found.
    pub shortfall: u64,
    /// All units that have come back.
    pub returned: u64,
    /// The sequence of its last event.
    pub last_sequence: u64,
    /// Whether its number with leading zeros still finds it.
    pub predates_names: bool,
}

/// A count that the ledger remembers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImageCount {
    /// Its id.
    pub id: ReservationId,
    /// The counted product.
    pub product: ProductId,
    /// The sequence of its event.
    pub sequence: u64,
    /// Its moment, in ledger time.
    pub taken_ms: u64,
    /// The counted units.
    pub units: u32,
}

/// The state of reading one image. Create it with [`Self::begin`], pass each further section to
/// [`Self::read_section`], and call [`Self::finish`] last.
#[derive(Debug)]
pub struct LedgerImageReader {
    header: ImageHeader,
    is_paused: bool,
    /// The product ids in the order of the image. The record of a reservation contains the index of
    /// its product in this list.
    products: Vec<ProductId>,
    /// The number of records that were read.
    records_len: u32,
    /// The numbers of sales, bans and rooms that were skipped.
    sales_len: u32,
    bans_len: u32,
    lines_len: u32,
    /// How many consumer groups were read, and how many the image contains. `None` before the first
    /// of their sections. An image without groups also has one such section.
    groups: Option<(u32, u32)>,
    forgotten: ForgottenLoader,
}

impl LedgerImageReader {
    /// Starts with the first section of the image.
    ///
    /// # Errors
    /// [`ImageError`] if the section is not an image header, or if its format is not supported.
    pub fn begin(section: &[u8]) -> Result<Self, ImageError> {
        let (header, restore) = read_header(open_section(section)?)?;
        Ok(Self {
            header,
            is_paused: restore.is_paused,
            products: Vec::new(),
            records_len: 0,
            sales_len: 0,
            bans_len: 0,
            lines_len: 0,
            groups: None,
            forgotten: ForgottenLoader::new(section[0]),
        })
    }

    /// The sequence of the last event that the image includes.
    pub fn sequence(&self) -> u64 {
        self.header.sequence
    }

    /// Whether a takeover can follow the image, and change the state without events.
    pub fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Reads the next section and passes its rows to `visit`. Only the texts of a product have its
    /// name.
    ///
    /// # Errors
    /// [`ImageError`] if the section is invalid or not the next one.
    pub fn read_section(
        &mut self,
        section: &[u8],
        mut visit: impl FnMut(ImageRow, TextFields<'_>),
    ) -> Result<(), ImageError> {
        let (kind, archive, appendix) = open_section(section)?;
        let index = self.header.index;
        match kind {
            SectionKind::Header => Err(Damaged("it has two headers")),
            SectionKind::HoldAges
            | SectionKind::Returns
            | SectionKind::PaddedUsers
            | SectionKind::Keys
            | SectionKind::Drops
            | SectionKind::Tallies
            | SectionKind::Recall
            | SectionKind::CartTimes
            | SectionKind::Lists
            | SectionKind::WaitingCarts
            | SectionKind::Forgettings
            | SectionKind::MovedPlaces => Ok(()),
            SectionKind::Forgotten => self.forgotten.load(index, access_archive(archive)?),
            SectionKind::Groups => self.skip_group(access_archive(archive)?),
            SectionKind::Sales => {
                skip_rows::<LedgerSale>(index, &mut self.sales_len, access_archive(archive)?)
            }
            SectionKind::Lines => {
                skip_rows::<RoomRow>(index, &mut self.lines_len, access_archive(archive)?)
            }
            SectionKind::Bans => {
                skip_rows::<BanRow>(index, &mut self.bans_len, access_archive(archive)?)
            }
            SectionKind::Products => {
                let content = access_archive::<ArchivedRowSection<'_, LedgerProduct>>(archive)?;
                let len = self.products.len() as u32;
                content.check_position(index, len)?;
                for row in read_products(content, appendix)? {
                    self.products.push(ProductId(row.id));
                    let product = ImageProduct {
                        folded: row.folded(),
                        shortfall: row.shortfall(),
                        returned: row.returned(),
                        last_sequence: row.last_sequence(),
                        predates_names: row.predates_names(),
                    };
                    let texts = TextFields { product: row.name(), ..TextFields::NONE };
                    visit(ImageRow::Product(row.view(self.header.grace), product), texts);
                }
                Ok(())
            }
            SectionKind::Records => self.read_records(access_archive(archive)?, appendix, visit),
        }
    }

    fn read_records(
        &mut self,
        content: &ArchivedRowSection<'_, OutcomeRecord>,
        appendix: &[u8],
        mut visit: impl FnMut(ImageRow, TextFields<'_>),
    ) -> Result<(), ImageError> {
        content.check_position(self.header.index, self.records_len)?;
        let texts = TextList::decode(appendix, content.rows.len())
            .map_err(|_| Damaged("the texts of records are invalid"))?;
        for (nth, row) in content.rows.iter().enumerate() {
            let record = OutcomeRecord::from_archived(row)
                .ok_or(Damaged("a record has an unknown state"))?;
            self.records_len += 1;
            let texts = texts.get(nth);
            match self.record_row(&record)? {
                Some(ImageRow::Folded(mut folded)) => {
                    folded.version = FoldedExtras::from_text(texts.order).version_of(&record);
                    visit(ImageRow::Folded(folded), TextFields { order: &[], ..texts });
                }
                Some(row) => visit(row, texts),
                None => {}
            }
        }
        Ok(())
    }

    /// Checks that the image is complete.
    ///
    /// # Errors
    /// [`ImageError::Damaged`] if rows are missing.
    pub fn finish(self) -> Result<(), ImageError> {
        self.forgotten.finish()?;
        let ImageHeader { products_len, records_len, sales_len, bans_len, .. } = self.header;
        let rows = (self.products.len() as u32, self.records_len, self.sales_len, self.bans_len);
        let has_all_rows = rows == (products_len, records_len, sales_len, bans_len)
            && self.lines_len == self.header.lines_len;
        if has_all_rows && self.groups.is_some_and(|(read, len)| read == len) {
            Ok(())
        } else {
            Err(Damaged("rows are missing"))
        }
    }

    /// Checks the position of a section with a consumer group, which the reader does not return.
    fn skip_group(&mut self, section: &ArchivedGroupSection) -> Result<(), ImageError> {
        let (read, len) = self.groups.unwrap_or((0, section.len()));
        if section.len() != len || (self.groups.is_some() && read == len) {
            return Err(Damaged("its group sections contradict each other"));
        }
        section.check_position(self.header.index, read)?;
        self.groups = Some((read + section.group_count(), len));
        Ok(())
    }

    /// Converts a record. `None` if it is none of the kinds of [`ImageRow`].
    fn record_row(&self, record: &OutcomeRecord) -> Result<Option<ImageRow>, ImageError> {
        let id = ReservationId(record.id);
        let state = record.state();
        let product = self.products.get(record.product as usize).copied();
        let product = product.ok_or(Damaged("a record refers to a product that does not exist"));
        if record.is_refund() {
            let cause = record.refund_cause().ok_or(Damaged("a refund has an unknown cause"))?;
            return Ok(Some(ImageRow::Refund(record.sequence, cause)));
        }
        if record.is_folded() {
            return Ok(Some(ImageRow::Folded(folded_row(record, product?))));
        }
        if record.kind() == IdUse::Count && state == ReservationState::Applied {
            // The record has the moment of the request, which can be 0 or in the future.
            let taken_ms = match record.user {
                0 => record.time_ms,
                requested_ms => requested_ms.min(record.time_ms),
            };
            let sequence = record.sequence;
            let units = record.quantity;
            let count = ImageCount { id, product: product?, sequence, taken_ms, units };
            return Ok(Some(ImageRow::Count(count)));
        }
        if record.kind() == IdUse::Return && state == ReservationState::Applied {
            let fields = Event {
                sequence: record.sequence,
                index: 0,
                time_ms: record.time_ms,
                kind: EventKind::Returned,
                product: product?,
                user: UserId(record.user),
                quantity: record.quantity.into(),
                id,
                detail: record.return_detail(),
            };
            return Ok(Some(ImageRow::Return(fields)));
        }
        let had_units = matches!(state, Held | Confirmed | Cancelled | Expired);
        if record.kind() != IdUse::Reserve || !had_units {
            return Ok(None);
        }
        let (deadline_ms, ended_ms) = match state {
            Held => (record.time_ms, 0),
            _ => (0, record.time_ms),
        };
        let view = ReservationView {
            id,
            product: product?,
            user: UserId(record.user),
            quantity: record.quantity,
            reason: record.reason(),
            sequence: record.sequence,
            deadline_ms,
            ended_ms,
        };
        Ok(Some(ImageRow::Reservation(state, view)))
    }
}

fn folded_row(record: &OutcomeRecord, product: ProductId) -> ImageFoldedPortion {
    let portion = record.folded_portion();
    ImageFoldedPortion {
        order: ReservationId(record.folded_order_id()),
        version: portion.version.into(),
        product,
        user: UserId(record.user),
        quantity: record.quantity,
        sequence: record.sequence,
        time_ms: record.time_ms,
        is_first: portion.is_first,
        is_component: portion.is_component,
    }
}

/// Checks the position of a section whose rows the reader does not return, and counts them.
fn skip_rows<T: rkyv::Archive>(
    index: u64,
    len: &mut u32,
    section: &ArchivedRowSection<'_, T>,
) -> Result<(), ImageError> {
    section.check_position(index, *len)?;
    *len = len.saturating_add(section.rows.len() as u32);
    Ok(())
}
