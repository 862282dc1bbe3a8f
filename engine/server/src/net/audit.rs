//! Logs the changes that operators send to the client port, with the name of their account.
//!
//! Each frame causes two messages with the same connection and correlation. The first one is
//! written before the frame is executed, so that a crash cannot hide a change. The second one
//! contains the statuses of the answers.
//!
//! Deliberately not here: the secrets of ticket keys, and the requests of buyers and group members.

use sluice_access::AUDIT_TARGET;
use sluice_core::frontend::{FrameReply, ReplyTarget};
use sluice_core::session::RequestItems;
use sluice_protocol::group::GroupSettingsChange;
use sluice_protocol::request::TermsChange;

/// The changes of one net thread that have no answer yet. The thread calls [`Self::record_request`]
/// for each allowed frame, and [`Self::record_reply`] for each reply.
#[derive(Debug, Default)]
pub(super) struct ChangeAudit {
    /// The frame of each change, and the name of its account.
    unanswered: Vec<(ReplyTarget, String)>,
}

impl ChangeAudit {
    /// Logs the frame if it is a change.
    pub(super) fn record_request(
        &mut self,
        account: &str,
        target: ReplyTarget,
        items: RequestItems<'_>,
    ) {
        let Some(items) = describe_change(items) else { return };
        let ReplyTarget { connection, correlation, kind, .. } = target;
        tracing::info!(
            target: AUDIT_TARGET, %account, request = ?kind, connection, correlation, %items,
            "an operator sent a change"
        );
        self.unanswered.push((target, account.to_owned()));
    }

    /// Logs the reply if it belongs to a change.
    pub(super) fn record_reply(&mut self, reply: &FrameReply) {
        let is_same = |(target, _): &(ReplyTarget, String)| *target == reply.target;
        let Some(index) = self.unanswered.iter().position(is_same) else { return };
        let (ReplyTarget { connection, correlation, kind, .. }, account) =
            self.unanswered.remove(index);
        let mut runs = Vec::new();
        reply.items.visit_answers(|answers| {
            for run in answers.chunk_by(|answer, next| answer.status() == next.status()) {
                let status = run[0].status().expect("this node knows the statuses of its answers");
                runs.push(format!("{} {status:?}", run.len()));
            }
        });
        tracing::info!(
            target: AUDIT_TARGET, %account, request = ?kind, connection, correlation,
            statuses = %runs.join(", "), "the node answered a change"
        );
    }
}

/// Describes the items of a change. `None` for all other frames. Names are quoted, because a client
/// can send any bytes.
fn describe_change(items: RequestItems<'_>) -> Option<String> {
    use RequestItems as R;
    Some(match items {
        R::Reserve(_) | R::ReserveWithTicket(_) | R::Confirm(_) | R::Cancel(_) => return None,
        R::Resolve(_) | R::QueryReservations(_) | R::QueryProducts(_) => return None,
        R::Join(_) | R::Leave(_) | R::Fetch(_) | R::Ack(_) | R::Nak(_) => return None,
        R::ListProducts(_) | R::ListGroups(_) | R::ListMembers(_) => return None,
        R::ListDeadLetters(_) | R::QueryQueuePositions(_) | R::QueryStream(_) => return None,
        R::ListSales(_) | R::ListSaleProducts(_) | R::ListTiers(_) | R::ListBans(_) => return None,
        R::QueryLine(_) | R::JoinLine(_) | R::ClaimTicket(_) => return None,
        // With these values, the request only reads the limits.
        R::RaiseLimits([item]) if item.records_max() == 0 && item.retention_ms() == 0 => {
            return None;
        }
        R::RaiseLimits(items) => join(items, |item| {
            format!("records_max {} retention_ms {}", item.records_max(), item.retention_ms())
        }),
        R::PutProducts(items) => join(items, |item| {
            let (product, stock, terms) = (item.product(), item.stock(), item.terms());
            let change = TermsChange::new(&terms, item.kept());
            format!(
                "product {product} stock {stock:?} unlimited {} {change:?} late_confirms {:?}",
                terms.unlimited,
                item.late_confirms()
            )
        }),
        R::Restock(items) | R::WriteOff(items) => join(items, |item| {
            format!("product {} quantity {} id {}", item.product(), item.quantity(), item.id())
        }),
        R::Seal(items) | R::Retire(items) => {
            join(items, |item| format!("product {}", item.product()))
        }
        R::PutGroup(item) => {
            let change = GroupSettingsChange::new(&item.settings(), item.kept());
            let (name, after, settings) = (item.name(), item.start_after(), item.settings());
            format!("group {:?} if new: after {after} {settings:?} else: {change:?}", name.as_str())
        }
        R::RemoveGroup(item) => format!("group {:?}", item.name().as_str()),
        R::SeekGroup(item) => {
            format!("group {:?} after {}", item.name().as_str(), item.member_or_sequence())
        }
        R::RedriveDeadLetters(items) | R::DropDeadLetters(items) => {
            join(items, |item| format!("group id {} sequence {}", item.group_id(), item.sequence()))
        }
        R::PutSale(item) => format!("sale {:?} {:?}", item.name.as_str(), item.change()),
        R::OpenSale(name) | R::CloseSale(name) | R::RemoveSale(name) | R::RemoveLine(name) => {
            format!("sale {:?}", name.as_str())
        }
        R::AddSaleProduct(items) | R::RemoveSaleProduct(items) => {
            join(items, |item| format!("sale {:?} product {}", item.name.as_str(), item.product()))
        }
        R::AddSaleKey(item) | R::RemoveSaleKey(item) => {
            format!("sale {:?} key id {}", item.name.as_str(), item.key_id())
        }
        R::PutLine(item) => format!("sale {:?} {:?}", item.name.as_str(), item.change()),
        R::PutBeaconValue(item) => format!("sale {:?} value {}", item.name.as_str(), item.value),
        R::PutTier(items) => join(items, |item| {
            format!("product {} tier {} {:?}", item.product(), item.tier, item.terms())
        }),
        R::AddBan(items) => join(items, |item| format!("user {} {:?}", item.user(), item.terms())),
        R::RemoveBan(items) => join(items, |item| format!("user {}", item.user())),
    })
}

fn join<T>(items: &[T], describe: impl Fn(&T) -> String) -> String {
    items.iter().map(describe).collect::<Vec<_>>().join("; ")
}
