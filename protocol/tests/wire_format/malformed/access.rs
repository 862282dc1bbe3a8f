//! Tests invalid bytes in the items of sales, tickets, tiers and bans: reserved bytes, flags and
//! truncated items. It also reads arbitrary bytes as these items and their replies.
//!
//! Deliberately not here: signatures (`tickets.rs`), and names and numbers that only the ledger
//! refuses.

use sluice_protocol::FrameType::{Reply, Request};
use sluice_protocol::ban::{AddBanItem, BanReply, ListBansItem, UserIdItem};
use sluice_protocol::cart::{CartItem, TicketCartItem};
use sluice_protocol::limits::{SALE_KEYS_MAX, SALE_NAME_MAX};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::parse_items;
use sluice_protocol::response::{self, ProductReply};
use sluice_protocol::sale::{
    PutSaleItem, SaleKeyItem, SaleName, SalePageItem, SaleProductItem, SaleReply,
};
use sluice_protocol::tier::{PutTierItem, TierReply};
use sluice_protocol::{DecodeError, FrameType};

use super::assert_truncated_is_rejected;
use super::consumers::{self, assert_only_reserved_rejected, parse_rows};

/// Reads the body according to the kind of the frame, and calls the accessors that interpret its
/// bytes. It passes all other kinds to [`consumers::read`].
pub(super) fn read(kind: FrameType, body: &[u8]) -> Result<(), DecodeError> {
    match kind {
        Request(Operation::PutSale) => {
            for item in parse_items::<PutSaleItem>(body)? {
                assert_eq!(PutSaleItem::new(item.name, item.change()).change(), item.change());
            }
        }
        Request(Operation::OpenSale | Operation::CloseSale | Operation::RemoveSale) => {
            for name in parse_items::<SaleName>(body)? {
                assert_eq!(name.is_valid(), SaleName::new(name.as_str()) == Some(*name));
            }
        }
        Reply(Operation::ListSales) => {
            for view in parse_rows::<SaleReply>(body).iter().map(SaleReply::view) {
                assert!(view.keys.len() <= SALE_KEYS_MAX);
                assert!(view.name.as_str().len() <= SALE_NAME_MAX);
            }
        }
        Reply(Operation::ListTiers) => {
            for view in parse_rows::<TierReply>(body).iter().map(TierReply::view) {
                assert!(view.free(0) <= view.terms.set_aside);
            }
        }
        Reply(Operation::ListBans) => drop(parse_rows::<BanReply>(body)),
        Reply(Operation::ListSaleProducts) => drop(parse_rows::<ProductReply>(body)),
        _ => return consumers::read(kind, body),
    }
    Ok(())
}

#[test]
fn truncated_items_of_sales_tiers_and_bans_are_refused() {
    assert_truncated_is_rejected::<TicketCartItem>();
    assert_truncated_is_rejected::<PutSaleItem>();
    assert_truncated_is_rejected::<SaleName>();
    assert_truncated_is_rejected::<SalePageItem>();
    assert_truncated_is_rejected::<SaleProductItem>();
    assert_truncated_is_rejected::<SaleKeyItem>();
    assert_truncated_is_rejected::<PutTierItem>();
    assert_truncated_is_rejected::<AddBanItem>();
    assert_truncated_is_rejected::<UserIdItem>();
    assert_truncated_is_rejected::<ListBansItem>();
    assert!(response::parse_items::<SaleReply>(&[0; 231]).is_none());
    assert!(response::parse_items::<TierReply>(&[0; 97]).is_none());
    assert!(response::parse_items::<BanReply>(&[0; 87]).is_none());
}

#[test]
fn every_reserved_bit_of_the_items_must_be_zero() {
    assert_only_reserved_rejected::<SaleName>(|_, _| None);
    assert_only_reserved_rejected::<SaleProductItem>(|_, _| None);
    assert_only_reserved_rejected::<UserIdItem>(|_, _| None);
    assert_only_reserved_rejected::<SalePageItem>(|at, _| (44..48).contains(&at).then_some(at));
    assert_only_reserved_rejected::<SaleKeyItem>(|at, _| (36..40).contains(&at).then_some(at));
    assert_only_reserved_rejected::<PutTierItem>(|at, _| (37..40).contains(&at).then_some(at));
    assert_only_reserved_rejected::<ListBansItem>(|at, _| (12..16).contains(&at).then_some(at));
    assert_only_reserved_rejected::<AddBanItem>(|at, bit| ((at, bit) > (20, 0)).then_some(20));
    assert_only_reserved_rejected::<PutSaleItem>(|at, bit| match at {
        // The six lowest bits are defined.
        72..76 => ((at, bit) >= (72, 6)).then_some(72),
        76..80 => Some(at),
        _ => None,
    });
}

/// A ticket comes from a buyer. If it could cause a fault, one buyer could close a connection that
/// an application server uses for all buyers.
#[test]
fn no_bit_of_a_ticket_causes_a_fault() {
    let mut item = [0; size_of::<TicketCartItem>()];
    for bit in size_of::<CartItem>() * 8..item.len() * 8 {
        item[bit / 8] ^= 1 << (bit % 8);
        let ticket =
            parse_items::<TicketCartItem>(&item).expect("a ticket has any bytes")[0].ticket;
        drop((format!("{ticket:?}"), ticket.is_well_formed()));
    }
}
