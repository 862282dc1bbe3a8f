package sluice

import (
	"cmp"
	"encoding/json/v2"
	"strings"
)

// anyProduct stands in a refusal for the only product of its hold.
const anyProduct = "\x00"

var notOnSaleMessages = map[string]Sentence{
	"not_open":        "The sale has not started yet.",
	"paused":          "The sale is paused. Please try again later.",
	"closed":          "The sale has ended.",
	"sold_out":        "Sorry, this item is sold out.",
	"all_held":        "Sorry, this item is reserved for other buyers. Please try again later.",
	"unknown_product": "This item is not for sale.",
}

// offerDocument has the fields of an offer, and of the deal in it.
type offerDocument struct {
	State        string         `json:"state"`
	Available    number         `json:"available"`
	ForPublic    *number        `json:"for_public"`
	Left         number         `json:"left"`
	Held         number         `json:"held"`
	Quota        *number        `json:"quota"`
	Limit        number         `json:"limit"`
	PerUserLimit number         `json:"per_user_limit"`
	SaleLimit    number         `json:"sale_limit"`
	Drop         string         `json:"drop"`
	Room         string         `json:"room"`
	SlotMs       number         `json:"slot_ms"`
	OpensMs      number         `json:"opens_ms"`
	ClosesMs     number         `json:"closes_ms"`
	NextSlotMs   number         `json:"next_slot_ms"`
	TurnMs       number         `json:"turn_ms"`
	Open         bool           `json:"open"`
	Paused       bool           `json:"paused"`
	UsualOrders  bool           `json:"usual_orders"`
	NeedsTicket  bool           `json:"needs_ticket"`
	WaitingList  bool           `json:"waiting_list"`
	Deal         *offerDocument `json:"deal"`
}

func readOffer(doc *document) (OfferResult, error) {
	var offer offerDocument
	if doc.word != "unknown_product" && (!doc.isOK() || json.Unmarshal(doc.text, &offer) != nil) {
		return nil, doc.rejection()
	}
	units := *cmp.Or(offer.ForPublic, &offer.Available)
	refusal := NotOnSale{Room: offer.Room, Deal: offer.Deal.asDeal()}
	switch {
	case !doc.isOK():
		refusal.Reason = doc.word
	case offer.State == "paused" || offer.State == "closed":
		refusal.Reason = offer.State
	case cmp.Or(offer.State, "open") != "open":
		refusal.Reason, refusal.Opens = "not_open", offer.OpensMs.time()
	case units > 0:
		return OnSale{
			Units: int64(min(units, Unlimited)), Limit: min(offer.PerUserLimit.bound(), offer.SaleLimit.bound()),
			Closes: offer.ClosesMs.time(), NeedsTicket: offer.NeedsTicket,
			Room: offer.Room, Turn: offer.TurnMs.duration(), Deal: refusal.Deal,
		}, nil
	case offer.Held > 0 || offer.Available > 0:
		refusal.Reason = "all_held"
	default:
		refusal.Reason = "sold_out"
	}
	refusal.Sentence = notOnSaleMessages[refusal.Reason]
	return refusal, nil
}

func (d *offerDocument) asDeal() *Deal {
	if d == nil {
		return nil
	}
	return &Deal{
		Drop: d.Drop, Room: d.Room, Turn: d.TurnMs.duration(),
		Left: int64(min(d.Left, Unlimited)), Held: int64(d.Held),
		Quota: int64(*cmp.Or(d.Quota, new(number(Unlimited)))), Limit: d.Limit.bound(),
		Slot: d.SlotMs.time(), Opens: d.OpensMs.time(), Closes: d.ClosesMs.time(), NextSlot: d.NextSlotMs.time(),
		Open: d.Open, Paused: d.Paused, UsualOrders: d.UsualOrders,
		NeedsTicket: d.NeedsTicket, WaitingList: d.WaitingList,
	}
}

func readHold(answer reply, product string) (HoldResult, error) {
	switch doc := answer.doc; {
	case doc == nil:
		return answer.result.(HoldResult), nil
	case doc.word == "reserved" && doc.Reference != "":
		return Held{doc.Reference, doc.Order, doc.DeadlineMs.time(), doc.TurnEndsMs.time(), doc.cartItems()}, nil
	case doc.word == "waiting":
		return Waiting{doc.Message, doc.ahead()}, nil
	case doc.word == "paid":
		return Paid{doc.Message}, nil
	case doc.isOK():
		return nil, doc.rejection()
	default:
		return doc.refused(product), nil
	}
}

func readRelease(doc *document) (ReleaseResult, error) {
	switch {
	case doc.isOK():
		return Released{doc.TurnEndsMs.time()}, nil
	case doc.word == "paid":
		return Paid{doc.Message}, nil
	}
	return doc.refused(""), nil
}

func readNotice(doc *document) (PayingResult, error) {
	switch doc.word {
	case "reserved":
		return Kept{doc.DeadlineMs.time()}, nil
	case "paid":
		return Paid{doc.Message}, nil
	case "not_held":
		return NotHeld{doc.Message}, nil
	}
	return nil, doc.rejection()
}

func readSettlement(answer reply) (SettleResult, error) {
	doc := answer.doc
	if doc == nil {
		return answer.result.(SettleResult), nil
	}
	switch doc.word {
	case "sold":
		return Sold{doc.Message, doc.Order, doc.Repeated, int(doc.Returned)}, nil
	case "returned", "failed":
		return Returned{doc.Message, doc.Order, doc.word == "failed"}, nil
	case "refund":
		return Refund{doc.Message, doc.Cause}, nil
	case "unknown":
		return Unknown{doc.Message, doc.Cause}, nil
	}
	return nil, doc.rejection()
}

func readCart(doc *document) (ShowResult, error) {
	switch doc.word {
	case "not_held":
		return EmptyCart{}, nil
	case "waiting":
		return WaitingCart{doc.User, doc.Note, doc.cartItems(), doc.ahead()}, nil
	case "reserved":
		return HeldCart{doc.Reference, doc.Order, doc.User, doc.Note, doc.cartItems(), doc.DeadlineMs.time()}, nil
	case "paid":
		cart := PaidCart{doc.Reference, doc.Payment, doc.Order, doc.User, doc.Note, doc.cartItems(), nil}
		for nth, item := range cart.Items {
			if item.Quantity = int(doc.Items[nth].Returned); item.Quantity > 0 {
				cart.Returned = append(cart.Returned, item)
			}
		}
		return cart, nil
	}
	return nil, doc.rejection()
}

func readReturn(doc *document) (TakeBackResult, error) {
	switch {
	case doc.isOK():
		return TakenBack{doc.Repeated}, nil
	case doc.isDenied():
		return nil, doc.rejection()
	}
	return doc.refused(""), nil
}

func (d *document) cartItems() []CartItem {
	items := make([]CartItem, len(d.Items))
	for nth, it := range d.Items {
		items[nth] = CartItem{it.Product, int(it.Quantity), it.Drop, it.SlotMs.time()}
	}
	return items
}

func (d *document) ahead() *int64 {
	if d.Ahead == nil {
		return nil
	}
	return new(int64(*d.Ahead))
}

func (d *document) refused(product string) Refused {
	reason := d.word
	if d.Paused {
		reason = "paused"
	}
	items := make([]RefusedItem, len(d.FailedItems))
	for nth, it := range d.FailedItems {
		items[nth] = RefusedItem{it.Product, it.Status, int64(it.Free), int64(it.Limit), it.Binds}
		if it.Product == anyProduct {
			items[nth].Product = product
		}
		if it.Status == d.word {
			items[nth].Reason = reason
		}
	}
	message := strings.ReplaceAll(string(cmp.Or(d.Message, "Sorry, this is not possible.")), anyProduct, product)
	return Refused{
		Sentence: Sentence(message), Reason: reason, Items: items,
		Opens: d.OpensMs.time(), RetryAfter: d.RetryAfterMs.duration(),
		Room: d.Room, WaitPath: d.WaitPath, UnpaidCart: d.UnpaidCart,
	}
}
