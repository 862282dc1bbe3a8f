// Package sluice holds carts and settles their payments in Sluice, the stock engine of flash sales.
//
// Share one [Shop] among all goroutines, and tell its results apart with a type switch. A refusal is
// a result, and no error. A call retries until it has an answer, its context ends, or its timeout
// has passed. Each call is safe to repeat.
package sluice

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

// Shop makes the calls of a shop. It is safe for concurrent use.
type Shop struct {
	cluster *cluster
	// A buyer can pay while a crowd waits for holds.
	holds, payments *lane
	turns           cartTurns
}

// Item is a number of units of one product.
type Item struct {
	Product  string
	Quantity int
}

// HoldOptions are those of [Shop.Hold].
type HoldOptions struct {
	// Ticket is the header Sluice-Tickets, which a door adds, or one ticket.
	Ticket string
	// Note has up to 256 bytes, which each event of the hold gets.
	Note string
	// Keys are results of [BuyerKey], with one of each kind.
	Keys []string
	// Deals are the products whose items get their deal or a refusal, and never the usual terms.
	Deals []string
	// Revision is a number from 1 that you raise with each edit. It orders calls that race.
	Revision uint64
	// Wait enters the raffle or the waiting list, with one product.
	Wait bool
}

// ReleaseOptions are those of [Shop.Release].
type ReleaseOptions struct {
	// Revision is as in [HoldOptions].
	Revision uint64
}

// PayingOptions are those of [Shop.Paying].
type PayingOptions struct {
	// Slow says that the payment takes days, as a bank transfer does.
	Slow bool
}

// SettleOptions are those of [Shop.Settle].
type SettleOptions struct {
	// Keys are those that only the payment shows, such as that of the card.
	Keys []string
}

// TakeBackOptions are those of [Shop.TakeBack].
type TakeBackOptions struct {
	// Items need an ID. With nil, all units that are left come back.
	Items []Item
	// ID names this return among all others, so that a repeat counts once.
	ID string
	// Payment is the one that you have refunded. Unless it has bought the cart, nothing changes.
	Payment string
	// FailedPayment is the one that has failed after [Sold]. The buyer can then hold her cart anew.
	FailedPayment string
	// WriteOff keeps the units out of the stock.
	WriteOff bool
	// KeepLimit lets them still count towards the limits of their buyer.
	KeepLimit bool
}

// NewShop takes the URLs of the nodes' HTTP ports, with commas between them. It connects at the
// first call. Here and in each call, the options can be nil.
func NewShop(nodes string, options *Options) (*Shop, error) {
	cluster, err := newCluster(nodes, orDefault(options))
	if err != nil {
		return nil, err
	}
	holds, payments := &lane{cluster: cluster, isForHolds: true}, &lane{cluster: cluster}
	return &Shop{cluster: cluster, holds: holds, payments: payments}, nil
}

// Close ends each [Shop.Consume]. Calls that have begun still get their results.
func (s *Shop) Close() { s.cluster.close() }

// Offer says what a product's page shows: [OnSale] or [NotOnSale]. The figures can be a second old.
func (s *Shop) Offer(ctx context.Context, product string) (OfferResult, error) {
	doc, err := s.cluster.call(ctx, newRequest(http.MethodGet, "/v1/products/%s/available", "product", product))
	if err != nil {
		return nil, err
	}
	return readOffer(doc)
}

// Hold makes a cart hold exactly these items: [Held], [Waiting], [Paid] or [Refused]. The name of a
// cart serves one purchase. A refusal leaves an earlier hold as it was.
func (s *Shop) Hold(ctx context.Context, cart, user string, items []Item, options *HoldOptions) (HoldResult, error) {
	o := orDefault(options)
	call := newCall(kindHold, cart, user)
	defer call.recycle()
	if call.items = appendUnits(call.items, items); len(call.items) == 0 {
		return nil, errors.New("sluice: a hold needs items with units: call Release to empty a cart")
	}
	for _, product := range o.Deals {
		// After a mistyped name, an item would get the usual terms.
		if !slices.ContainsFunc(call.items, func(it CartItem) bool { return it.Product == product }) {
			return nil, fmt.Errorf("sluice: Deals has %q, but the items have no units of it", product)
		}
	}
	call.add("ticket", o.Ticket)
	call.add("note", o.Note)
	call.add("keys", o.Keys...)
	call.add("deals", o.Deals...)
	call.add("revision", revisionText(o.Revision))
	call.addFlag("wait", o.Wait)
	answer, err := s.changeCart(ctx, call)
	if err != nil {
		return nil, err
	}
	return readHold(answer, call.items[0].Product)
}

// Release frees the units of a cart: [Released], [Paid] or [Refused]. A payment that has begun can
// still buy them while they are free.
func (s *Shop) Release(ctx context.Context, cart, user string, options *ReleaseOptions) (ReleaseResult, error) {
	call := newCall(kindHold, cart, user)
	defer call.recycle()
	call.add("revision", revisionText(orDefault(options).Revision))
	answer, err := s.changeCart(ctx, call)
	if err != nil {
		return nil, err
	}
	return readRelease(answer.doc)
}

// Paying keeps the units while a payment is under way, for as long as their drop allows: [Kept],
// [Paid] or [NotHeld].
func (s *Shop) Paying(ctx context.Context, reference string, options *PayingOptions) (PayingResult, error) {
	call := newCall(kindPaying, reference, "")
	defer call.recycle()
	call.addFlag("slow", orDefault(options).Slow)
	answer, err := s.pay(ctx, call)
	if err != nil {
		return nil, err
	}
	return readNotice(answer.doc)
}

// Settle decides whether a payment has bought its cart: [Sold], [Returned], [Refund] or [Unknown]. A
// repeat gets the same decision. Take the reference from the provider's record of the payment, and
// never from the browser.
func (s *Shop) Settle(ctx context.Context, reference, payment string, options *SettleOptions) (SettleResult, error) {
	call := newCall(kindSettle, reference, payment)
	defer call.recycle()
	call.add("keys", orDefault(options).Keys...)
	answer, err := s.pay(ctx, call)
	if err != nil {
		return nil, err
	}
	return readSettlement(answer)
}

// Show reads a cart: [HeldCart], [PaidCart], [WaitingCart] or [EmptyCart].
func (s *Shop) Show(ctx context.Context, cart string) (ShowResult, error) {
	t := s.cluster.termsOf(ctx, false)
	// A read sees the earlier calls for its cart, but no change waits for it.
	if err := s.turns.enter(&t, cart); err != nil {
		return nil, err
	}
	s.turns.leave(cart)
	doc, err := s.cluster.callWithin(&t, newRequest(http.MethodGet, "/v1/carts/%s", "cart", cart))
	if err != nil {
		return nil, err
	}
	return readCart(doc)
}

// TakeBack returns units that this reference has bought: [TakenBack] or [Refused]. The account needs
// the role "returns".
func (s *Shop) TakeBack(ctx context.Context, reference string, options *TakeBackOptions) (TakeBackResult, error) {
	o := orDefault(options)
	body := returnBody{reference, nil, o.Payment, o.FailedPayment, o.WriteOff, o.KeepLimit}
	for _, item := range appendUnits(nil, o.Items) {
		body.Items = append(body.Items, returnItem{item.Product, item.Quantity})
	}
	// The server takes an empty list for the whole order.
	if o.Items != nil && (o.ID == "" || len(body.Items) == 0) {
		return nil, errors.New("sluice: a return with Items needs units and an ID")
	}
	if o.ID == "" {
		o.ID = "return:" + reference
	}
	request := request{method: http.MethodPost, path: "/v1/payments/return", body: body, id: o.ID}
	doc, err := s.cluster.call(ctx, request)
	if err != nil {
		return nil, err
	}
	return readReturn(doc)
}

type returnBody struct {
	Reference     string       `json:"reference"`
	Items         []returnItem `json:"items,omitzero"`
	Payment       string       `json:"payment,omitzero"`
	FailedPayment string       `json:"failed_payment,omitzero"`
	WriteOff      bool         `json:"write_off,omitzero"`
	KeepLimit     bool         `json:"keep_limit,omitzero"`
}

type returnItem struct {
	Product  string `json:"product"`
	Quantity int    `json:"quantity"`
}

// changeCart repeats a hold with the tag that its cart has now. Nobody does so for the late copy of a
// call that has ended, so that copy changes nothing.
func (s *Shop) changeCart(ctx context.Context, call *frameCall) (reply, error) {
	t := s.cluster.termsOf(ctx, true)
	if err := s.holds.admit(&t, call); err != nil {
		return reply{}, err
	}
	defer s.holds.dismiss()
	if err := s.turns.enter(&t, call.subject); err != nil {
		return reply{}, err
	}
	defer s.turns.leave(call.subject)
	for tags := 1; ; tags++ {
		answer, err := s.cluster.retry(&t, func() reply { return s.holds.attempt(&t, call) })
		if err != nil || answer.doc == nil || answer.doc.word != "changed" || answer.doc.Tag == nil {
			return answer, err
		}
		call.tag = strconv.FormatUint(uint64(*answer.doc.Tag), 10)
		if !t.sleep(pauseAfterTags(tags)) {
			return reply{}, t.errorFor(errors.New("other calls have changed the cart until the timeout"))
		}
	}
}

func (s *Shop) pay(ctx context.Context, call *frameCall) (reply, error) {
	t := s.cluster.termsOf(ctx, true)
	if err := s.payments.admit(&t, call); err != nil {
		return reply{}, err
	}
	defer s.payments.dismiss()
	return s.cluster.retry(&t, func() reply { return s.payments.attempt(&t, call) })
}

// newRequest puts a text into the query, because a proxy may decode a path.
func newRequest(method, pattern, name, text string) request {
	path := fmt.Sprintf(pattern, ",query") + "?path_" + name + "=" + url.QueryEscape(text)
	return request{method: method, path: path}
}

// appendUnits makes a copy, so the caller may change its items as soon as a call has ended.
func appendUnits(own []CartItem, items []Item) []CartItem {
	for _, item := range items {
		if item.Quantity != 0 {
			own = append(own, CartItem{Product: item.Product, Quantity: item.Quantity})
		}
	}
	return own
}

func revisionText(revision uint64) string {
	if revision == 0 {
		return ""
	}
	return strconv.FormatUint(revision, 10)
}

func orDefault[T any](options *T) (own T) {
	if options != nil {
		own = *options
	}
	return own
}
