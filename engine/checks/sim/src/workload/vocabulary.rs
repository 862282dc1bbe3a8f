//! The texts of the simulated shop.
//!
//! They follow from the numbers in a request, so all jobs of a run can have them, and a repeated
//! request has the same ones. A server trusts the numbers beside texts, so they need not be hashes.

use sluice_model::access_operation::AccessOperation;
use sluice_model::history::RecordedRequest as Request;
use sluice_model::line_request::LineRequest;
use sluice_protocol::limits::NOTE_MAX;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::{ProductId, Texts, TraceParent};

/// In the request of a job, these numbers stand for the names of products.
pub(super) const BESTSELLER: ProductId = ProductId(201);
pub(super) const SEASONAL: ProductId = ProductId(202);
pub(super) const PADDED_ONE: ProductId = ProductId(203);

/// The name for which a number stands. Empty for all other products.
pub(super) fn name_of(product: ProductId) -> &'static str {
    match product {
        BESTSELLER => "SNK-AIR-42/\"%\n",
        SEASONAL => "=1+1 \u{1f45f}",
        PADDED_ONE => "01",
        _ => "",
    }
}

/// The texts of a request. Three in four ids and users have one. A twin has another text for the
/// same id, as if their hashes collided. Each second frame has traces, so those of a repeat differ.
pub(super) fn texts_of(request: &Request, is_twin: bool, frame: u64) -> Texts {
    let product = match request {
        // The items of a hold have their own names.
        Request::Hold(_) | Request::SetCount(_) | Request::Retire(_) => "",
        _ => request.product().map_or("", |product| name_of(ProductId(product))),
    };
    let user = match request {
        Request::Access(AccessOperation::AddBan(item)) => Some(item.user()),
        Request::Access(AccessOperation::Forget(item)) => Some(item.user()),
        Request::Line(LineRequest::Join(item)) => Some(item.user()),
        Request::Return(item, _) => item.user(),
        Request::Replace(request) => request.shared.recipient(),
        Request::ListReservations(item) => item.user(),
        _ => request.hold().map(|hold| hold.user),
    };
    let user = user.filter(|user| user.0 % 4 != 0).map(|user| format!("{user}@example.org"));
    let prefix = if is_twin { "Order" } else { "order" };
    let name = |id: u128| (!(id / 2).is_multiple_of(4)).then(|| format!("{prefix}-{id:x}"));
    let id = request.id().filter(|_| !matches!(request, Request::GiveUpAttempt(_))).and_then(name);
    let note = request.hold().map(|hold| hold.id.0 as usize).filter(|id| id % 5 == 0);
    let note = note.map(|id| vec![id as u8; id % (NOTE_MAX + 1)]);
    let is_traced = matches!(
        request,
        Request::Hold(_)
            | Request::Confirm(_)
            | Request::Cancel(_)
            | Request::Settle(_)
            | Request::AnnouncePayment(_)
            | Request::Extend(_)
            | Request::Return(..)
            | Request::Replace(_)
            | Request::Line(LineRequest::Join(_))
    );
    let trace = (is_traced && frame % 2 == 1).then_some(TraceParent::from_wire([frame as u8; 25]));
    let [user, id] = [user, id].map(Option::unwrap_or_default);
    let (product, user, id) = (product.as_bytes(), user.as_bytes(), id.as_bytes());
    TextFields {
        round: &[],
        payment: &[],
        product,
        user,
        id,
        note: &note.unwrap_or_default(),
        order: &[],
        keys: &keys_of(request),
        trace: trace.as_ref(),
    }
    .into()
}

/// One of three keys of a kind. A few have the wrong secret.
pub(super) fn buyer_key(kind: &str, number: u128) -> BuyerKey {
    let secret = [u8::from(number % 31 == 30); 16];
    BuyerKey::new(&secret, kind, &(number % 3).to_string()).expect("the key is valid")
}

/// Half of the carts have a card or an address. Half of the payments have a card, and so have most
/// sales by staff.
fn keys_of(request: &Request) -> Vec<BuyerKey> {
    match request {
        Request::Hold(it) if it.cart % 2 == 1 => {
            let kind = if it.cart % 4 == 1 { "card" } else { "address" };
            vec![buyer_key(kind, (it.cart / 4).into())]
        }
        Request::Settle(it) if it.reference.sequence() % 2 == 1 => {
            vec![buyer_key("card", it.reference.sequence().into())]
        }
        Request::Confirm(it) if !it.id().0.is_multiple_of(5) => vec![buyer_key("card", it.id().0)],
        _ => Vec::new(),
    }
}
