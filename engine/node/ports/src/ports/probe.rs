//! The way of a shop's frame through the HTTP port, without a connection. The fuzzer and the count
//! of instructions use it.

use sluice_protocol::Answer;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::report::ReportStatus;
use sluice_protocol::text::TextList;

use super::frames::SharedFrames;
use crate::command::{AnswerTexts, BatchReply, PortBatch, RefusalTexts};
use crate::http::{HttpProblem, answer_frame, read_frame};

/// What a net thread keeps between frames.
#[derive(Default)]
pub struct FrameProbe {
    frames: SharedFrames,
    refusals: RefusalTexts,
}

impl FrameProbe {
    /// Returns the body of the response. `decide` gives an answer for each item, and their texts. A
    /// call that would need an adapter thread is `unavailable`.
    ///
    /// # Errors
    /// If the body is no frame, or if no call has an answer.
    pub fn answer(
        &mut self,
        body: &[u8],
        mut decide: impl FnMut(RequestItems<'_>, TextList) -> (Vec<Answer>, TextList),
    ) -> Result<Vec<u8>, HttpProblem> {
        let frame = read_frame(body, Some(1))?;
        let batch = PortBatch::Frame(&frame);
        (0..batch.len()).for_each(|index| _ = self.frames.add(0, index, batch.direct(index)));
        let mut decided = Vec::new();
        self.frames.submit(|number, items, texts| decided.push((number, decide(items, texts))));
        let mut replies = vec![None; batch.len()];
        for (number, (answers, texts)) in decided {
            let items = self.frames.take_answered(number);
            let mut first = 0;
            for owner in &items.owners {
                let own = &answers[first..][..owner.item_count];
                let texts = AnswerTexts { of_frame: &texts, first };
                let progress =
                    batch.direct(owner.command).progress_after(own, texts, &mut self.refusals);
                replies[owner.command] = progress.into_reply();
                first += owner.item_count;
            }
            self.frames.spare = Some(items);
        }
        let unavailable = || BatchReply::Other(ReportStatus::Unavailable.into());
        answer_frame(frame, &mut replies.into_iter().map(|it| it.unwrap_or_else(unavailable)))
    }
}
