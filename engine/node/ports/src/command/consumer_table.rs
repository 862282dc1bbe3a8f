//! The rows of the table of commands for consumer groups and pools.

/// Declares the commands in its argument, and then these.
macro_rules! with_consumer_rows {
    (|$context:ident, $client:ident, $it:ident| $($rows:tt)*) => { commands! {
    |$context, $client, $it| $($rows)*

    /// Read a consumer group
    ShowGroup(GroupInput): Sends(Op::ListGroups), group $it.group;
        http "GET /v1/groups/{group}" => GROUP;
        call show_group($client, $it).await?;
    /// Create a consumer group, unless it exists
    CreateGroup(NewGroupInput): Sends(Op::PutGroup), group $it.group;
        http "PUT /v1/groups/{group}" => GROUP;
        call create_group($client, $it).await?;
    /// Say that the consumers of a group understand exchanges and transfers
    AcceptExchanges(AcceptExchangesInput): Sends(Op::AcceptReplacements), group $it.group;
        http "POST /v1/groups/{group}/accept-exchanges" => report(&[], &[]);
        call $it.send($client).await?;
    /// Join a consumer group
    Join(MemberInput): Sends(Op::Join), group $it.group;
        http "PUT /v1/groups/{group}/members/{member}" => STATUS;
        call join_group($client, $it).await?;
    /// Leave a consumer group
    Leave(MemberInput): Sends(Op::Leave), group $it.group;
        http "DELETE /v1/groups/{group}/members/{member}" => STATUS;
        call leave_group($client, $it).await?;
    /// Wait for the first events that are not acknowledged
    Poll(PollInput): Sends(Op::Fetch), group $it.group;
        http "POST /v1/groups/{group}/members/{member}/poll?limit&wait_ms" => view::<BatchJson>();
        call poll($context, $it).await?;
    /// Receive batches as server-sent events
    StreamEvents(StreamInput): Sends(Op::Fetch), group $it.group;
        http "GET /v1/groups/{group}/members/{member}/events?limit&duration_ms"
            => ReplyShape { delivery: Streamed, ..view::<BatchJson>() };
        // The HTTP port opens the stream instead of making this call.
        call AdapterReply::error(Invalid, "a stream does not fit into one reply: poll instead");
    /// Acknowledge a batch
    Ack(AckInput): Sends(Op::Ack), group $it.group;
        http "POST /v1/groups/{group}/ack" => STATUS;
        call ack($client, $it).await?;
    /// Report that an event could not be processed
    Nak(NakInput): Sends(Op::Nak), group $it.group;
        http "POST /v1/groups/{group}/nak" => report(&["attempts"], &["retry_after_ms"]);
        call nak($client, $it).await?;

    /// Create a pool, unless it exists
    CreatePool(NewPoolInput): Sends(Op::CreatePool), group $it.group;
        http "PUT /v1/pools/{group}" => CHANGED;
        call create_pool($client, $it).await?;
    /// Wait for the next events of a pool
    TakeEvents(TakeInput): Sends(Op::TakeEvents), group $it.group;
        http "POST /v1/pools/{group}/workers/{worker}/take?limit&wait_ms&claim_after_ms"
            => view::<TakenEventsJson>();
        call take_events($context, $it).await?;
    /// Acknowledge single events of a pool
    AckEvents(AckEventsInput): Sends(Op::AckEvents), group $it.group;
        http "POST /v1/pools/{group}/ack" => CHANGED;
        call ack_events($client, $it).await?;
    } };
}

pub(super) use with_consumer_rows;
