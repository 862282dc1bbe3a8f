//! Converts an image that the first release (cfa2960) has written.
//!
//! Records, hold queues and consumer groups have the same layout as today, so the present types
//! read them. The header and the products have fewer fields, and the records are in other lists.
//! The result depends only on the old state. So replicas that were equal stay equal.
//!
//! Deliberately not here: the checks of the whole state. The caller must load the result, which
//! makes them (`image::loader`).

use rkyv::{Archive, Deserialize, deserialize, rancor};
use sluice_protocol::ReservationState;
use sluice_protocol::request::ProductTerms;
use sluice_protocol::response::LedgerPosition;

use super::section::access_archive;
use super::{CHECKSUMMED_PREFIX_LEN, Image, PREFIX_LEN, checksum};
use crate::borders::Ledger;
use crate::containers::HashKey;
use crate::rules::groups::ArchivedGroupSection;
use crate::state::applied_log::GracePeriod;
use crate::state::catalogue::{LedgerProduct, ProductHolds};
use crate::state::records::{OutcomeRecord, RecordList};
use crate::vocabulary::image_parts::ArchivedRowSection;
use crate::vocabulary::image_parts::ImageError::{self, Damaged};
use crate::vocabulary::settings::LedgerSettings;

/// The version and the kind with which the sections start. An image has sections for groups only if
/// a group has ever existed, and its header says so.
const HEADER: [u8; 2] = [1, 1];
const HEADER_WITH_GROUPS: [u8; 2] = [2, 1];
const PRODUCTS: [u8; 2] = [1, 2];
const RECORDS: [u8; 2] = [1, 3];
const GROUPS: [u8; 2] = [2, 4];
const WRONG_COUNTERS: ImageError =
    Damaged("the counters of a product do not match its reservations");

/// The header of an image of the first release.
#[derive(Archive, Deserialize)]
struct OldImageHeader {
    settings: LedgerSettings,
    index: u64,
    now_ms: u64,
    sequence: u64,
    products_len: u32,
    records_len: u32,
    free: u32,
    free_len: u32,
    /// All records that are neither held nor confirmed, the oldest first.
    ended: RecordList,
}

/// A product of the first release.
#[derive(Archive, Deserialize)]
struct OldProduct {
    id: u64,
    stock: u64,
    /// The free, held and sold units.
    counters: [u64; 3],
    stock_at_creation: u64,
    opens_ms: u64,
    closes_ms: u64,
    per_user_limit: u32,
    hold_ms: u32,
    unlimited: bool,
    sealed: bool,
    holds: ProductHolds,
}

/// Converts the sections of an image of the first release.
///
/// # Errors
///
/// [`ImageError::Damaged`] if the sections are not those of one such image.
pub fn convert_image<'a>(sections: impl Iterator<Item = &'a [u8]>) -> Result<Image, ImageError> {
    let mut sections = sections.map(open_old_section);
    let (header_kind, archive) = sections.next().ok_or(Damaged("it is empty"))??;
    if !matches!(header_kind, HEADER | HEADER_WITH_GROUPS) {
        return Err(Damaged("it does not start with a header"));
    }
    let header: OldImageHeader =
        deserialize::<_, rancor::Failure>(access_archive::<ArchivedOldImageHeader>(archive)?)
            .map_err(|_| Damaged("its header is invalid"))?;
    // An image contains only rows. So the hash tables of this ledger stay empty.
    let mut ledger = Ledger::new(header.settings, HashKey::new(0));
    let at = LedgerPosition { index: header.index, time_ms: header.now_ms };
    ledger.log.load(at, header.sequence, GracePeriod::default());
    let mut counters = Vec::new();
    let mut groups_len = None;
    for section in sections {
        match section? {
            (PRODUCTS, archive) => add_products(&mut ledger, archive, &mut counters)?,
            (RECORDS, archive) => add_records(&mut ledger, archive)?,
            (GROUPS, archive) => {
                let section: &ArchivedGroupSection = access_archive(archive)?;
                ledger.groups.load(section, &[], &ledger.log)?;
                groups_len = Some(section.len());
            }
            _ => return Err(Damaged("the kind of a section is unknown")),
        }
    }
    let expected_groups_len = (header_kind == HEADER_WITH_GROUPS).then_some(ledger.groups.len());
    if (ledger.stock.len(), ledger.orders.rows().len(), groups_len)
        != (header.products_len, header.records_len, expected_groups_len)
    {
        return Err(Damaged("rows are missing"));
    }
    let products = ledger.stock.rows().iter();
    if !products.map(|product| [product.free(), product.held(), product.sold()]).eq(counters) {
        return Err(WRONG_COUNTERS);
    }
    link_records(&mut ledger, &header)?;
    // The horizon of forgotten ids stays 0. The first release has kept none, and it has never
    // forgotten a reservation that has units.
    Ok(ledger.freeze().upgraded())
}

/// Checks a section. Returns its version and kind, and its archive.
fn open_old_section(section: &[u8]) -> Result<([u8; 2], &[u8]), ImageError> {
    match section.split_at_checked(PREFIX_LEN) {
        Some((prefix, archive))
            if prefix[CHECKSUMMED_PREFIX_LEN..] == checksum(section).to_le_bytes() =>
        {
            Ok(([prefix[0], prefix[1]], archive))
        }
        _ => Err(Damaged("the checksum of a section does not match")),
    }
}

/// Adds products whose units are all free, and appends their stored counters to `counters`.
fn add_products(
    ledger: &mut Ledger,
    archive: &[u8],
    counters: &mut Vec<[u64; 3]>,
) -> Result<(), ImageError> {
    let section: &ArchivedRowSection<'_, OldProduct> = access_archive(archive)?;
    section.check_position(ledger.log.index(), ledger.stock.len())?;
    for row in section.rows.iter() {
        let old: OldProduct =
            deserialize::<_, rancor::Failure>(row).map_err(|_| Damaged("a product is invalid"))?;
        let OldProduct { opens_ms, closes_ms, per_user_limit, hold_ms, unlimited, .. } = old;
        if unlimited && old.stock != 0 {
            return Err(WRONG_COUNTERS);
        }
        let terms = ProductTerms { opens_ms, closes_ms, per_user_limit, hold_ms, unlimited };
        let mut product = LedgerProduct::new(old.id, old.stock, terms);
        product.load_first_release(old.stock_at_creation, old.sealed);
        product.holds = old.holds;
        // The last event of the product is unknown. With this value, the product can be retired
        // only after its groups have acknowledged all events of the first release.
        product.set_last_sequence(ledger.log.sequence());
        ledger.stock.push_unindexed(product);
        counters.push(old.counters);
    }
    Ok(())
}

/// Adds records, and takes their units from their products.
fn add_records(ledger: &mut Ledger, archive: &[u8]) -> Result<(), ImageError> {
    use ReservationState::{Applied, Confirmed, Held, Refused};
    let section: &ArchivedRowSection<'_, OutcomeRecord> = access_archive(archive)?;
    section.check_position(ledger.log.index(), ledger.orders.rows().len())?;
    for row in section.rows.iter() {
        let mut record =
            OutcomeRecord::from_archived(row).ok_or(Damaged("a record has an unknown state"))?;
        match record.state() {
            Held | Confirmed | Applied if record.product >= ledger.stock.len() => {
                return Err(Damaged("a record refers to a product that does not exist"));
            }
            state @ (Held | Confirmed) => {
                let product = ledger.stock.get_mut_quietly(record.product);
                if !product.has_free(0, ledger.log.now_ms(), record.quantity.into()) {
                    return Err(WRONG_COUNTERS);
                }
                product.hold(record.quantity);
                if state == Confirmed {
                    product.sell_held(record.quantity);
                }
            }
            // The first release never evicts a refusal, and a cancel or a resolve may have relied
            // on this. So each refusal is pinned. It then counts towards the same limits as before.
            Refused => record.is_final = 1,
            _ => {}
        }
        ledger.orders.load_row(record);
    }
    Ok(())
}

/// Moves stock changes to the lists of their products, and links the confirmed reservations, which
/// were in no list. All records keep their slots, so the hold queues and the free rows stay valid.
fn link_records(ledger: &mut Ledger, header: &OldImageHeader) -> Result<(), ImageError> {
    let orders = &mut ledger.orders;
    let mut heads = *orders.list_heads();
    heads.free = header.free;
    heads.free_len = header.free_len;
    let mut slot = header.ended.head;
    for number in 0..header.ended.len {
        if slot.max(number) >= orders.rows().len() {
            return Err(Damaged("the links between records are damaged"));
        }
        let record = orders.get(slot);
        let list = match record.state() {
            ReservationState::Applied => {
                &mut ledger.stock.get_mut_quietly(record.product).stock_changes
            }
            _ => &mut heads.ended,
        };
        let next = orders.take_old_links(slot);
        orders.push_to(list, slot);
        slot = next;
    }
    let mut confirmed: Vec<(u64, u32)> = (orders.rows().iter().zip(0..))
        .filter(|(record, _)| record.has_state(ReservationState::Confirmed))
        .map(|(record, slot)| (record.sequence, slot))
        .collect();
    confirmed.sort_unstable();
    for (_, slot) in confirmed {
        orders.push_to(&mut heads.confirmed, slot);
    }
    orders.load_lists(heads);
    Ok(())
}
