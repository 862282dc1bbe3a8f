//! The requests behind the console, `sluice explain` and `sluice status`. They are internal to
//! Sluice.

use sluice_protocol::ban::UserIdItem;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::service::ServiceItem;
use sluice_protocol::staff::{PurchaseItem, PurchaseReply, RefusalReply, VisitReply};
use sluice_protocol::{Answer, Status, UserId};

use crate::client::Client;
use crate::error::Error;

impl Client {
    /// Returns the answer that a hold would get now.
    #[doc(hidden)]
    pub async fn judge_purchase(&self, item: PurchaseItem) -> Result<PurchaseReply, Error> {
        let reply = self.send(RequestItems::QueryPurchase(&[item])).await?;
        let row = reply.rows::<PurchaseReply>().first().filter(|row| is_done(&row.answer));
        row.copied().ok_or(Error::Unanswered)
    }

    /// Returns the refusals of a user that the leader still has, the newest first.
    #[doc(hidden)]
    pub async fn recent_refusals(&self, user: UserId) -> Result<Vec<RefusalReply>, Error> {
        let reply = self.send(RequestItems::ListRefusals(&UserIdItem::new(user))).await?;
        let rows = reply.rows::<RefusalReply>().iter();
        let rows = rows.map(|row| is_done(&row.answer).then_some(*row));
        rows.collect::<Option<_>>().ok_or(Error::Unanswered)
    }

    /// Returns what a node still knows about a user in the lines, sorted by line and time.
    #[doc(hidden)]
    pub async fn line_visits(&self, user: UserId) -> Result<Vec<VisitReply>, Error> {
        let reply = self.send(RequestItems::ListVisits(&UserIdItem::new(user))).await?;
        let rows = reply.rows::<VisitReply>().iter();
        let rows = rows.map(|row| is_done(&row.answer).then_some(*row));
        rows.collect::<Option<_>>().ok_or(Error::Unanswered)
    }

    /// Tells the leader how a service is.
    #[doc(hidden)]
    pub async fn report_health(&self, item: &ServiceItem) -> Result<(), Error> {
        self.answer_to(RequestItems::ReportHealth(item)).await.map(drop)
    }
}

fn is_done(answer: &Answer) -> bool {
    answer.status() == Some(Status::Done)
}
