//! Declares every command of both ports once. The routes, the Redis commands, the OpenAPI document,
//! the permissions and the audit log follow from this table. `declaration` explains its columns.
//! The rows for consumer groups and pools follow in `consumer_table`.

use super::table_imports::*;

pub(crate) type CommandDeclaration = CommandColumns<AdapterCommand>;

with_consumer_rows! { |context, client, it|
    /// Hold the items of a cart, and return the reference for its payment
    HoldCart(Box<HoldCartInput>): Sends(Op::HoldPurchase);
        http "PUT /v1/carts/{cart}" => CART;
        redis "CART cart HOLD user [ITEM items: product quantity]... [REVISION revision] \
            [TAG tag] [TICKET ticket] [DEAL deals]... [WAIT wait] [HOLD_MS hold_ms] [NOTE note] \
            [KEY keys]... [TRACEPARENT traceparent] \
            | [ONE_PURCHASE one_purchase] [SENT_US sent_us] [LAST last]";
        subject Reservation(it.cart.first_id());
        trace it.traceparent;
        direct DirectCommand::HoldCart(it);
        call it.send(client).await?;
    /// Sell a cart to its payment, or say that this must be refunded
    Settle(SettleInput): Sends(Op::Settle);
        http "POST /v1/payments/settle" => SOLD;
        redis "PAYMENT reference SETTLE payment [KEY keys]... [ANEW anew] [TRACEPARENT traceparent]";
        subject Reservation(it.reference.0.cart());
        trace it.traceparent;
        // The direct way has no audit log.
        direct (!it.is_anew()).then_some(DirectCommand::Settle(it));
        call it.send(client).await?;
    /// Keep the units of a reference while its payment is under way
    AnnouncePayment(PayingInput): Sends(Op::AnnouncePayment);
        http "POST /v1/payments/notice" => report(&["deadline_ms", "repeated"], &[]);
        redis "PAYMENT reference NOTICE [SLOW slow] [TRACEPARENT traceparent]";
        subject Reservation(it.reference.0.cart());
        trace it.traceparent;
        direct DirectCommand::AnnouncePayment(it);
        call it.send(client).await?;
    /// Read a cart: the status is reserved, waiting, paid or not_held
    ShowCart(ShowCartInput): Sends(Op::QueryCart);
        http "GET /v1/carts/{cart}" => SHOWN_CART;
        redis "CART cart SHOW";
        subject Reservation(it.first_id());
        call it.read(client).await?;
    /// Take back units that a payment has bought
    ReturnPurchase(Box<PurchaseReturnInput>): Sends(Op::ReturnPurchase);
        http "POST /v1/payments/return" => RETURN;
        redis "PAYMENT reference RETURN id [ITEM items: product quantity]... \
            [WRITE_OFF write_off] [KEEP_LIMIT keep_limit] [TRACEPARENT traceparent] \
            [FAILED_PAYMENT failed_payment] [PAYMENT payment]";
        trace it.traceparent;
        call it.send(client).await?;
    /// Read an order with all its items
    ShowOrder(ReservationInput): Sends(Op::QueryReservation);
        http "GET /v1/reservations/{id}/items" => ORDER;
        redis "ORDER id SHOW";
        subject Reservation(it.id.subject());
        call show_order(client, &it.id).await?;
    /// Read the first item of an order, or the outcome of a return or a stock change
    ShowReservation(ReservationInput): Sends(Op::QueryReservation);
        http "GET /v1/reservations/{id}"
            => ReplyShape { sometimes: RESERVATION.sometimes, ..view::<ProductNumberJson>() };
        subject Reservation(it.id.subject());
        call show_reservation(client, &it.id).await?;
    /// For staff: move the deadline of a hold to a later time
    Extend(ExtendInput): Sends(Op::Extend);
        http "POST /v1/reservations/{id}/extend" => RESERVATION;
        redis "ORDER id EXTEND deadline_ms [TRACEPARENT traceparent]";
        subject Reservation(it.id.subject());
        trace it.traceparent;
        call client.extend_order(&it.id.0, it.deadline_ms.get()).await?.report();
    /// For staff: end a hold, so that no payment can buy it
    Cancel(CancelInput): Sends(Op::Cancel);
        http "POST /v1/reservations/{id}/cancel" => RESERVATION;
        redis "ORDER id CANCEL [REASON reason] [TRACEPARENT traceparent]";
        subject Reservation(it.id.subject());
        trace it.traceparent;
        call client.cancel_order(&it.id.0, it.reason.get()).await?.report();
    /// For staff: take back sold units by the id of their order
    ReturnUnits(Box<ReturnInput>): Sends(Op::Return);
        http "POST /v1/returns" => RETURN;
        redis "ORDER order RETURN id [ITEM items: product quantity]... [USER user] \
            [WRITE_OFF write_off] [KEEP_LIMIT keep_limit] [TRACEPARENT traceparent]";
        trace it.traceparent;
        call client.return_units(&it.to_return()).await?.report();
    /// Take sold units back, and sell others to their buyer in the same step
    Exchange(Box<ExchangeInput>): Sends(Op::ReplaceOrder);
        http "POST /v1/exchanges" => REPLACEMENT;
        redis "ORDER order EXCHANGE id [FOR new_items: product quantity]... \
            [ITEM items: product quantity]... [USER user] [WRITE_OFF write_off] \
            [AFTER_CLOSING after_closing] [STAFF_REASON staff_reason] [KEY keys]... \
            [TRACEPARENT traceparent]";
        trace it.traceparent;
        call it.send(client).await?;
    /// Sell units past the waiting room, the times, the quota and the limits
    StaffOrder(Box<StaffOrderInput>): Sends(Op::ReplaceOrder);
        http "POST /v1/staff-orders" => REPLACEMENT;
        trace it.traceparent;
        call it.send(client).await?;
    /// Give sold units to another user
    Transfer(Box<TransferInput>): Sends(Op::ReplaceOrder);
        http "POST /v1/transfers" => REPLACEMENT;
        redis "ORDER order TRANSFER id to [ITEM items: product quantity]... [USER user] \
            [KEEP_LIMIT keep_limit] [TRACEPARENT traceparent]";
        trace it.traceparent;
        call it.send(client).await?;
    /// List the ordered items of a user
    ListUserReservations(UserLookupInput): Sends(Op::ListReservations);
        http "GET /v1/users/{user}/reservations?product&state&cursor&limit&format&limit_of"
            => LOOKUP;
        redis "USER user RESERVATIONS [PRODUCT product] [STATE state] [CURSOR cursor] \
            [LIMIT limit] [LIMIT_OF limit_of]";
        call it.look_up(client).await?;
    /// Say whether a user can buy a product now, and take nothing
    ExplainPurchase(ExplanationInput): Sends(Op::QueryPurchase);
        http "GET /v1/users/{user}/explanation?product&quantity&tier"
            => view::<PurchaseExplanation>();
        redis "USER user EXPLAIN product [QUANTITY quantity] [TIER tier]";
        call it.explain(context, client).await?;

    /// List products
    ListProducts(PageInput): Sends(Op::ListProducts);
        http "GET /v1/products?from&limit" => view::<ProductPageJson>();
        call it.read(client).await?;
    /// Read a product
    ShowProduct(ProductInput): Sends(Op::QueryProduct);
        http "GET /v1/products/{product}" => view::<ProductJson>();
        redis "PRODUCT product SHOW";
        call show_product(client, it).await?;
    /// Read the available units for display, at most 1 s old
    ShowAvailable(AvailableInput): Sends(Op::QueryProduct);
        http "GET /v1/products/{product}/available" => view::<AvailableJson>();
        redis "PRODUCT product AVAILABLE";
        subject Figures;
        call it.read(context).await?;
    /// Create a product, or change its terms
    PutProduct(TermsInput<StockValue>): Sends(Op::PutProduct);
        http "PUT /v1/products/{product}" => PUT;
        redis "PRODUCT product PUT stock [PER_USER_LIMIT per_user_limit] [HOLD_MS hold_ms] \
            [OPENS_MS opens_ms] [CLOSES_MS closes_ms] [LATE_CONFIRMS late_confirms] \
            [HOLD_AGE_MS_MAX hold_age_ms_max]";
        call put_product(client, it).await?;
    /// Change the terms of a product
    ChangeTerms(TermsInput<()>): Sends(Op::PutProduct);
        http "PATCH /v1/products/{product}"
            => report(&["sequence"], &["repeated", "drop", "detail"]);
        redis "PRODUCT product TERMS [PER_USER_LIMIT per_user_limit] [HOLD_MS hold_ms] \
            [OPENS_MS opens_ms] [CLOSES_MS closes_ms] [LATE_CONFIRMS late_confirms] \
            [HOLD_AGE_MS_MAX hold_age_ms_max]";
        call change_terms(client, it).await?;
    /// Add units
    Restock(StockChangeInput): Sends(Op::Restock);
        http "POST /v1/products/{product}/restock" => SEQUENCE;
        redis "PRODUCT product RESTOCK id quantity";
        call client.restock_with(it.to_change()).await?.report();
    /// Add the units of a delivery, unless the product has ever got them
    Deliver(DeliveryInput): Sends(Op::Deliver);
        http "POST /v1/products/{product}/deliver" => SEQUENCE;
        redis "PRODUCT product DELIVER delivery quantity";
        call it.send(client).await?;
    /// Remove free units
    WriteOff(StockChangeInput): Sends(Op::WriteOff);
        http "POST /v1/products/{product}/write-off" => SEQUENCE;
        redis "PRODUCT product WRITEOFF id quantity";
        call client.write_off_with(it.to_change()).await?.report();
    /// Restock or write off, so that a product has this stock
    SetStock(SetStockInput): Sends(Op::SetStock);
        http "PUT /v1/products/{product}/stock" => report(&["sequence", "repeated", "stock"], &[]);
        redis "PRODUCT product SETSTOCK id stock";
        call it.send(client).await?;
    /// Set the unsold units
    SetCount(CountInput<IdValue>): Sends(Op::SetCount);
        http "POST /v1/products/{product}/count"
            => report(&["sequence"], &[
                "repeated", "free", "held", "shortfall", "free_before", "may_be_sold",
            ]);
        redis "PRODUCT product COUNT id units [TAKEN_MS taken_ms] [UNSHIPPED unshipped] \
            [ACCEPTED_LOSS accepted_loss] [ACCEPT accept]";
        call set_count(client, it).await?;
    /// Return what a count would do, and change nothing
    PreviewCount(CountInput<()>): Sends(Op::SetCount);
        http "POST /v1/products/{product}/count-preview"
            => report(&["free", "shortfall", "free_before"], &["held", "may_be_sold"]);
        redis "PRODUCT product PREVIEWCOUNT units [TAKEN_MS taken_ms] [UNSHIPPED unshipped] \
            [ACCEPTED_LOSS accepted_loss] [ACCEPT accept]";
        call preview_count(client, it).await?;
    /// Promise that a product is never restocked
    Seal(ProductInput): Sends(Op::Seal);
        http "POST /v1/products/{product}/seal" => SEQUENCE;
        redis "PRODUCT product SEAL";
        call client.seal(&it.product.0).await?.report();
    /// Stop selling a product permanently
    Retire(ProductInput): Sends(Op::Retire);
        http "POST /v1/products/{product}/retire" => SEQUENCE;
        redis "PRODUCT product RETIRE";
        call retire(client, it).await?;
    /// Create a product with the name of a retired one
    ReuseName(TermsInput<StockValue>): Sends(Op::ReuseName);
        http "POST /v1/products/{product}/reuse-name" => PUT;
        redis "PRODUCT product REUSE stock [PER_USER_LIMIT per_user_limit] [HOLD_MS hold_ms] \
            [OPENS_MS opens_ms] [CLOSES_MS closes_ms] [LATE_CONFIRMS late_confirms] \
            [HOLD_AGE_MS_MAX hold_age_ms_max]";
        call reuse_name(client, it).await?;
    /// Set the products on which a product draws
    SetDraws(DrawsInput): Sends(Op::SetDraws);
        http "PUT /v1/products/{product}/draws" => SEQUENCE;
        redis "PRODUCT product SETDRAWS [ITEM draws: product quantity]...";
        call set_draws(client, it).await?;
    /// List the products on which a product draws
    ListDraws(ProductInput): Sends(Op::ListDraws);
        http "GET /v1/products/{product}/draws" => view::<DrawListJson>();
        redis "PRODUCT product DRAWS";
        call ReplyView::Draws((&client.draws(&it.product.0).await?.ok_or(UnknownProduct)?).into());
    /// Change how long the returns of a product are checked
    SetReturnTerms(ReturnTermsInput): Sends(Op::SetReturnTerms);
        http "PATCH /v1/products/{product}/return-terms" => SEQUENCE;
        redis "PRODUCT product SETRETURNS [PERIOD_MS period_ms] \
            [ALLOW_UNVERIFIED allow_unverified]";
        call it.set(client).await?;
    /// Read the return terms of a product
    ShowReturnTerms(ProductInput): Sends(Op::QueryReturnTerms);
        http "GET /v1/products/{product}/return-terms" => view::<ReturnTermsJson>();
        redis "PRODUCT product RETURNS";
        call ReplyView::ReturnTerms(
            (&client.return_terms(&it.product.0).await?.ok_or(UnknownProduct)?).into()
        );
    /// List the ordered items of a product
    ListProductReservations(LookupInput<(), ProductValue, ()>): Sends(Op::ListReservations);
        http "GET /v1/products/{product}/reservations?state&cursor&limit&format" => LOOKUP;
        redis "PRODUCT product RESERVATIONS [STATE state] [CURSOR cursor] [LIMIT limit]";
        call it.look_up(client).await?;

    /// Read the state of a drop, with its current and next slot, from the node's cache
    ShowDrop(DropInput): Sends(Op::ReadDrop);
        http "GET /v1/drops/{drop}" =>
            ReplyShape { delivery: Cacheable, ..view::<DropStateJson>() };
        redis "DROP drop SHOW";
        call it.show(context).await?;
    /// Read what a drop has sold
    ShowDropResults(DropResultsInput): Sends(Op::ReadDrop);
        http "GET /v1/drops/{drop}/results?slot_ms" => view::<DropSalesJson>();
        redis "DROP drop RESULTS [SLOT_MS slot_ms]";
        call it.read(client).await?;
    /// Read what has become of the last ticket that a waiting room has given to a user
    ShowTurn(TurnInput): Sends(Op::QueryTurn);
        http "GET /v1/drops/{drop}/turns/{user}" => view::<TurnJson>();
        redis "DROP drop TURN user";
        subject WaitingUser(it.user.0.id());
        call it.read(client).await?;
    /// Make the cluster match the file of a drop, or only return the plan
    ApplyDrop(Box<DropFileInput>): Sends(Op::CommitDrop);
        http "POST /v1/drop-files" => view::<DropPlanJson>();
        call it.send(client).await?;
    /// Stop the new orders of a drop
    PauseDrop(PauseInput): Sends(Op::SteerSale);
        http "POST /v1/drops/{drop}/pause" => CHANGED;
        redis "DROP drop PAUSE [MESSAGE message]";
        call it.send(client).await?;
    /// End the pause of a drop
    ResumeDrop(DropInput): Sends(Op::SteerSale);
        http "POST /v1/drops/{drop}/resume" => CHANGED;
        redis "DROP drop RESUME";
        call client.resume_sale(it.drop.as_str()).await?.report();
    /// End a drop for good, and cancel its holds
    CallOffDrop(DropInput): Sends(Op::SteerSale);
        http "POST /v1/drops/{drop}/call-off" => CHANGED;
        redis "DROP drop CALLOFF";
        call client.call_off_drop(it.drop.as_str()).await?.report();

    /// Read the times, the rates and the ticket keys of a drop or a stored sale
    ShowSale(SaleInput): Sends(Op::ListSales);
        http "GET /v1/sales/{sale}" => view::<SaleJson>();
        call ReplyView::Sale((&client.sale(it.sale.as_str()).await?.ok_or(UnknownSale)?).into());
    /// Remove a drop or a stored sale with its keys
    RemoveSale(SaleInput): Sends(Op::RemoveSale);
        http "DELETE /v1/sales/{sale}" => CHANGED;
        call client.remove_sale(it.sale.as_str()).await?.report();
    /// Add a ticket key
    AddSaleKey(SaleKeyInput<SecretValue>): Sends(Op::AddSaleKey);
        http "PUT /v1/sales/{sale}/keys/{key}" => CHANGED;
        call client.add_sale_key(it.sale.as_str(), it.key.get(), &it.secret.get()).await?.report();
    /// Remove a ticket key
    RemoveSaleKey(SaleKeyInput<()>): Sends(Op::RemoveSaleKey);
        http "DELETE /v1/sales/{sale}/keys/{key}" => CHANGED;
        call client.remove_sale_key(it.sale.as_str(), it.key.get()).await?.report();
    /// Issue a ticket for a drop that has no waiting room
    IssueTicket(TicketInput): IssuesTicket;
        http "POST /v1/sales/{sale}/tickets" => view::<IssuedTicketJson>();
        call issue_ticket(context, it).await?;
    /// List the bans in force
    ListBans(BanPageInput): Sends(Op::ListBans);
        http "GET /v1/bans?user&from&limit" => view::<BanPageJson>();
        call list_bans(client, it).await?;
    /// Ban a user, or replace the terms of the ban
    PutBan(BanInput): Sends(Op::AddBan);
        http "PUT /v1/bans/{user}" => CHANGED;
        call client.add_named_bans(&[(it.user.0.clone(), it.to_terms())])
            .await.remove(0)?.report();
    /// Remove the name, the notes and the keys of a user, and tell the order systems
    ForgetUser(ForgetInput): Sends(Op::ForgetUser);
        http "POST /v1/users/forget" => report(&["sequence", "erased"], &["group_id", "detail"]);
        redis "FORGET user";
        call client.forget_user(&it.user.0).await?.report();
    /// Remove the ban of a user
    RemoveBan(UserInput): Sends(Op::RemoveBan);
        http "DELETE /v1/bans/{user}" => CHANGED;
        call client.remove_bans(&[client.stored_user(&it.user.0).await?.id()])
            .await.remove(0)?.report();

    /// Add a user to a waiting room
    JoinLine(JoinLineInput): Sends(Op::JoinLine);
        http "POST /v1/sales/{sale}/line/join" => PLACE;
        redis "JOIN sale user [TIER tier] [TRACEPARENT traceparent]";
        subject WaitingUser(it.user.0.id());
        trace it.traceparent;
        call client.join_line(it.sale.as_str(), &it.user.0, it.tier.get()).await?.report();
    /// Present a place: the status is admitted, or queueing while the user waits
    ClaimTicket(ClaimInput): Sends(Op::ClaimTicket);
        http "POST /v1/sales/{sale}/line/claim" => report(&[], &[
            "ticket", "units", "latest_ms", "stage", "retry_after_ms", "phase", "ahead",
            "ahead_min", "ahead_max", "wait_ms_min", "wait_ms_likely", "wait_ms_max",
        ]);
        redis "CLAIM sale user place [QUANTITY quantity] [ITEM items: product quantity]... \
            [ALL all]";
        subject WaitingUser(it.user.0.id());
        call claim_ticket(context, it).await?;
    /// Move the unused ticket of a waiting room to a user, and return the ticket of this user
    BindTicket(BindTicketInput): Sends(Op::BindTicket);
        http "POST /v1/tickets/bind" => report(&["ticket", "units", "latest_ms"], &[]);
        redis "BIND ticket user";
        call client.bind_ticket(&it.ticket.0, &it.user.0).await?.report();
    /// Give a place to another user, such as a guest's to the account
    MovePlace(MovePlaceInput): Sends(Op::MovePlace);
        http "POST /v1/sales/{sale}/line/move" => PLACE;
        redis "MOVEPLACE sale user place to";
        call it.send(client).await?;
    /// Give back the unused ticket of a place, or withdraw its claim
    LeaveLine(LeaveLineInput): Sends(Op::LeaveLine);
        http "POST /v1/sales/{sale}/line/leave" => CHANGED;
        redis "LEAVE sale user place";
        subject WaitingUser(it.user.0.id());
        call client.leave_line(it.sale.as_str(), &it.user.0, &it.place.get()).await?.report();
    /// Read the public state of a waiting room from the cache of the node
    ShowLine(SaleInput): Sends(Op::QueryLine);
        http "GET /v1/sales/{sale}/line"
            => ReplyShape { delivery: Cacheable, ..view::<LineJson>() };
        redis "LINE sale SHOW";
        call ReplyView::Line(read_line(context, &it.sale, None).await?.ok_or(UnknownLine)?);
    /// Read the public state of one draw of a waiting room, also of a later one
    ShowLineById(LineIdInput): Sends(Op::QueryLine);
        http "GET /v1/sales/{sale}/lines/{line_id}"
            => ReplyShape { delivery: Cacheable, ..view::<LineJson>() };
        redis "LINE sale SHOWID line_id";
        call ReplyView::Line(
            read_line(context, &it.sale, Some(it.line_id.get())).await?.ok_or(UnknownLine)?
        );
    /// Pass the value of the announced beacon to a waiting room
    PutBeaconValue(BeaconValueInput): Sends(Op::PutBeaconValue);
        http "PUT /v1/sales/{sale}/line/beacon-value" => CHANGED;
        redis "LINE sale BEACONVALUE value";
        call client.put_beacon_value(it.sale.as_str(), it.value.get()).await?.report();
}
