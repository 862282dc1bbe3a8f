//! Decodes frames about sales, tiers and bans, and encodes them again. It passes the frames about
//! lines to `lines`.

use sluice_protocol::ban::{AddBanItem, BanReply, ListBansItem, UserIdItem};
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::response::Answer;
use sluice_protocol::sale::{
    PutSaleItem, SaleKeyItem, SaleName, SalePageItem, SaleProductItem, SaleReply,
};
use sluice_protocol::ticket::{Ticket, TicketReserveItem};
use sluice_protocol::tier::{PutTierItem, TierReply};
use sluice_protocol::{DecodeError, FrameKind};

use super::{lines, read_answer, reencode_items, reencode_reserve, reply_items};

/// Decodes a body and encodes it again. The body of a reply is only decoded, and is returned
/// unchanged.
pub(super) fn reencode(kind: FrameKind, body: &[u8]) -> Result<Vec<u8>, DecodeError> {
    match kind {
        FrameKind::ReserveWithTicket => reencode_items(body, |item: &TicketReserveItem| {
            let _ = (item.ticket.is_well_formed(), format!("{item:?}"));
            let ticket: Ticket = item.ticket.to_string().parse().expect("the text is valid");
            TicketReserveItem { reserve: reencode_reserve(&item.reserve), ticket }
        }),
        // The decoder ignores the values of settings that are kept, so only the change is compared.
        FrameKind::PutSale => reencode_items(body, |item: &PutSaleItem| {
            assert_eq!(PutSaleItem::new(item.name, item.change()).change(), item.change());
            *item
        }),
        FrameKind::OpenSale | FrameKind::CloseSale | FrameKind::RemoveSale => {
            reencode_items(body, |name: &SaleName| {
                SaleName::new(name.as_str()).filter(|_| name.is_valid()).unwrap_or(*name)
            })
        }
        FrameKind::ListSales | FrameKind::ListSaleProducts => {
            reencode_items(body, |item: &SalePageItem| {
                SalePageItem::new(item.name, item.first_product(), item.limit())
            })
        }
        FrameKind::AddSaleProduct | FrameKind::RemoveSaleProduct => {
            reencode_items(body, |item: &SaleProductItem| {
                SaleProductItem::new(item.name, item.product())
            })
        }
        FrameKind::AddSaleKey | FrameKind::RemoveSaleKey => {
            reencode_items(body, |item: &SaleKeyItem| {
                SaleKeyItem::new(item.name, item.key_id(), item.secret)
            })
        }
        FrameKind::PutTier => reencode_items(body, |item: &PutTierItem| {
            PutTierItem::new(item.product(), item.tier, item.terms())
        }),
        FrameKind::ListTiers => {
            reencode_items(body, |item: &ProductIdItem| ProductIdItem::new(item.product()))
        }
        FrameKind::AddBan => {
            reencode_items(body, |item: &AddBanItem| AddBanItem::new(item.user(), item.terms()))
        }
        FrameKind::RemoveBan => {
            reencode_items(body, |item: &UserIdItem| UserIdItem::new(item.user()))
        }
        FrameKind::ListBans => reencode_items(body, |item: &ListBansItem| {
            ListBansItem::new(item.first_user(), item.limit())
        }),
        kind if kind as u8 & 0x7f >= FrameKind::PutLine as u8 => lines::reencode(kind, body),
        reply => {
            read_reply(reply, body);
            Ok(body.to_vec())
        }
    }
}

fn read_reply(kind: FrameKind, body: &[u8]) {
    match kind {
        FrameKind::ListSalesReply => {
            for item in reply_items::<SaleReply>(body) {
                assert_eq!(SaleReply::new(item.answer, Some(&item.view())).view(), item.view());
            }
        }
        FrameKind::ListTiersReply => {
            for item in reply_items::<TierReply>(body) {
                assert_eq!(
                    TierReply::new(item.answer, Some((1.into(), item.view()))).view(),
                    item.view()
                );
            }
        }
        FrameKind::ListBansReply => {
            for item in reply_items::<BanReply>(body) {
                assert_eq!(BanReply::new(item.answer, Some(item.view())).view(), item.view());
            }
        }
        _ => {
            for answer in reply_items::<Answer>(body) {
                read_answer(answer);
            }
        }
    }
}
