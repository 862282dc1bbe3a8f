//! The requests of a cluster that was restored from a backup. `sluice reconcile --catch-up` and
//! `sluice resume` send those that change it.

use sluice_protocol::definition::RecordCatalogueItem;
use sluice_protocol::old_nodes::{CheckOldNodesItem, OldNodeReply};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::restore::rows::TakeOverRun;
use sluice_protocol::restore::{RestoreReply, RestoreStatus, ResumeItem, TakeOverItem};
use sluice_protocol::text::{TEXTS_LEN_MAX, TextFields, TextList};
use sluice_protocol::{Answer, ProductId, Status};

use crate::call::CallRequest;
use crate::client::Client;
use crate::error::Error;

impl Client {
    /// Returns the last restore of the cluster, or `None` if it was never restored.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call.
    pub async fn restore_status(&self) -> Result<Option<RestoreStatus>, Error> {
        let rows = self.read_restore(&[ProductId(0)]).await?;
        Ok(rows.first().map(|row| row.status).filter(|it| it.gap_end() > 0))
    }

    /// Makes the events describe each change of the catalogue from now on, so that a catch-up can
    /// repeat it.
    #[doc(hidden)]
    pub async fn record_catalogue(&self) -> Result<(), Error> {
        let item = RecordCatalogueItem::default();
        self.answer_to(RequestItems::RecordCatalogue(&item)).await.map(drop)
    }

    /// Returns one row for each product.
    #[doc(hidden)]
    pub async fn read_restore(&self, products: &[ProductId]) -> Result<Vec<RestoreReply>, Error> {
        let mut rows: Vec<RestoreReply> = Vec::new();
        for page in products.chunks(self.batch_items_max(Operation::QueryRestore).max(1)) {
            let items: Vec<_> = page.iter().copied().map(ProductIdItem::new).collect();
            rows.extend_from_slice(self.send(RequestItems::QueryRestore(&items)).await?.rows());
        }
        let is_answered = rows.iter().all(|row| row.answer.status() == Some(Status::Done));
        is_answered.then_some(rows).ok_or(Error::Unanswered)
    }

    /// The most items of a run that certainly fit into a frame, if each has a round of this length.
    #[doc(hidden)]
    pub fn take_over_items_max(&self, round_len: usize) -> usize {
        let fitting = self.text_body_max().saturating_sub(TEXTS_LEN_MAX) / (item_len() + round_len);
        fitting.min(self.batch_items_max(Operation::TakeOver)).max(1)
    }

    /// Sends as many of these runs as fit into one frame, and returns an answer for each of them.
    #[doc(hidden)]
    pub async fn take_over(&self, runs: &[TakeOverRun]) -> Result<Vec<Answer>, Error> {
        let mut items = Vec::new();
        let mut texts = TextList::new();
        let mut starts = Vec::new();
        let items_max = self.take_over_items_max(0);
        let mut bytes = 0;
        for run in runs {
            let own = (0..run.items.len()).map(|nth| run.texts_of(nth));
            bytes +=
                size_of_val(&run.items[..]) + own.clone().map(|it| it.encoded_len()).sum::<usize>();
            let fits = bytes <= self.text_body_max() && items.len() + run.items.len() <= items_max;
            if !fits && !items.is_empty() {
                break;
            }
            starts.push(items.len());
            own.zip(items.len()..).for_each(|(fields, nth)| texts.set(nth, fields));
            items.extend_from_slice(&run.items);
        }
        let mut encoded = Vec::new();
        if !texts.is_empty() {
            texts.encode(items.len(), &mut encoded);
        }
        let request =
            CallRequest { texts: encoded.into(), ..RequestItems::TakeOver(&items).into() };
        let reply = self.send(request).await?;
        let answers = starts.into_iter().map(|nth| reply.rows::<Answer>().get(nth).copied());
        answers.collect::<Option<_>>().ok_or(Error::Unanswered)
    }

    /// Lets a paused cluster ask the nodes that it replaces. Any other cluster returns no rows.
    #[doc(hidden)]
    pub async fn check_old_nodes(&self) -> Result<Vec<OldNodeReply>, Error> {
        let reply = self.send(RequestItems::CheckOldNodes(&CheckOldNodesItem::default())).await?;
        let rows: &[OldNodeReply] = reply.rows();
        let is_answered = rows.iter().all(|row| row.answer.status() == Some(Status::Done));
        is_answered.then(|| rows.to_vec()).ok_or(Error::Unanswered)
    }

    #[doc(hidden)]
    pub async fn resume_sales(&self, item: ResumeItem) -> Result<Answer, Error> {
        self.answer_to(RequestItems::Resume(&item)).await
    }
}

/// The bytes of an item without texts, in a frame with texts.
fn item_len() -> usize {
    size_of::<TakeOverItem>() + TextFields::NONE.encoded_len()
}
