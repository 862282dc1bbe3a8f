package sluice

import "time"

// The results of the calls. A later version can add a type, so take no money in the default case of
// a switch. A time that does not exist is zero.
type (
	// OfferResult is [OnSale] or [NotOnSale].
	OfferResult interface{ isOffer() }
	// HoldResult is [Held], [Waiting], [Paid] or [Refused].
	HoldResult interface {
		Message() string
		isHold()
	}
	// ReleaseResult is [Released], [Paid] or [Refused].
	ReleaseResult interface{ isRelease() }
	// PayingResult is [Kept], [Paid] or [NotHeld].
	PayingResult interface{ isPaying() }
	// SettleResult is [Sold], [Returned], [Refund] or [Unknown].
	SettleResult interface {
		Message() string
		isSettle()
	}
	// ShowResult is [HeldCart], [PaidCart], [WaitingCart] or [EmptyCart].
	ShowResult interface{ isShow() }
	// TakeBackResult is [TakenBack] or [Refused].
	TakeBackResult interface{ isTakeBack() }
)

// Unlimited stands for a number of units that nothing limits.
const Unlimited = 1 << 40

// Sentence is an English sentence for the buyer.
type Sentence string

// Message returns the sentence.
func (s Sentence) Message() string { return string(s) }

// CartItem is units of one product. Without a Drop, they have the usual terms.
type CartItem struct {
	Product  string
	Quantity int
	Drop     string
	Slot     time.Time
}

// Deal is what an item meets that asks for the running or the next deal of its product.
type Deal struct {
	Drop string
	// Left is the number of free units. It, Quota and Limit can be [Unlimited].
	Left, Held, Quota, Limit      int64
	Slot, Opens, Closes, NextSlot time.Time
	// Open says that it is within its times, and not paused. It can still be sold out.
	Open, Paused, UsualOrders, NeedsTicket, WaitingList bool
	Room                                                string
	Turn                                                time.Duration
}

// OnSale says that buyers can hold the product now.
type OnSale struct {
	// Units and Limit, which applies to each user, can be [Unlimited].
	Units, Limit int64
	Closes       time.Time
	NeedsTicket  bool
	// Room is the drop, if it has a waiting room. Turn is the length of a turn there.
	Room string
	Turn time.Duration
	Deal *Deal
}

// NotOnSale has the Reason "not_open", "paused", "closed", "sold_out", "all_held" or "unknown_product".
type NotOnSale struct {
	Sentence
	Reason string
	Opens  time.Time
	Room   string
	Deal   *Deal
}

// Held says that the items wait for a payment until the Deadline.
type Held struct {
	// Reference goes to your payment provider, also as the idempotency key.
	Reference, Order string
	Deadline         time.Time
	// TurnEnds says until when the cart can grow without a further ticket.
	TurnEnds time.Time
	Items    []CartItem
}

// Message returns an English sentence for the buyer.
func (Held) Message() string { return "Your items are reserved." }

// Waiting says that the cart is in a list. Take no payment before the event [CartOffered].
type Waiting struct {
	Sentence
	// Ahead counts the earlier carts for the same product. It is nil before the draw.
	Ahead *int64
}

// Paid says that the cart is paid already. Another purchase needs another name.
type Paid struct{ Sentence }

// Refused says that nothing has changed.
type Refused struct {
	Sentence
	// Reason is a status such as "insufficient", or "paused".
	Reason string
	// Items can be shared with other results, so do not change them.
	Items      []RefusedItem
	Opens      time.Time
	RetryAfter time.Duration
	// Room and WaitPath name the waiting room that can give her the ticket which she lacks.
	Room, WaitPath string
	// UnpaidCart is the buyer's own cart that is in the way. Let her pay it, or release it.
	UnpaidCart string
}

// RefusedItem is an item that has failed.
type RefusedItem struct {
	Product, Reason string
	// Free is what this user could have. Limit is the one that the item would exceed, or 0.
	Free, Limit int64
	// Binds names what has too few units, such as "stock" or "quota".
	Binds string
}

// Released says that the cart holds nothing.
type Released struct {
	// TurnEnds says until when it can be filled again without a further ticket.
	TurnEnds time.Time
}

// Kept says that the units wait for the payment until the Deadline.
type Kept struct{ Deadline time.Time }

// NotHeld says that no units wait for the payment. If it arrives, settle it all the same.
type NotHeld struct{ Sentence }

// Sold says that the payment has bought the order. Capture it.
type Sold struct {
	Sentence
	Order         string
	Repeated      bool
	ReturnedUnits int
}

// Returned says that all units of the order have come back, or its payment has failed. Do not capture it.
type Returned struct {
	Sentence
	Order         string
	PaymentFailed bool
}

// Refund says that the payment has bought nothing, and never will. Void it, or refund it.
type Refund struct {
	Sentence
	// Reason is a cause such as "paid_twice" or "sold_out".
	Reason string
}

// Unknown says that staff must decide. Neither ship nor refund.
type Unknown struct {
	Sentence
	// Reason is "lost", "evicted" or "sold_without_id".
	Reason string
}

// HeldCart is a cart that waits for its payment.
type HeldCart struct {
	Reference, Order, User, Note string
	Items                        []CartItem
	Deadline                     time.Time
}

// PaidCart is a cart that is sold. Returned has the units of its Items that have come back.
type PaidCart struct {
	Reference, Payment, Order, User, Note string
	Items, Returned                       []CartItem
}

// WaitingCart is a cart in a raffle or a waiting list.
type WaitingCart struct {
	User, Note string
	Items      []CartItem
	// Ahead is as in [Waiting].
	Ahead *int64
}

// EmptyCart is a cart that holds nothing.
type EmptyCart struct{}

// TakenBack says that the units have come back.
type TakenBack struct{ Repeated bool }

func (OnSale) isOffer()       {}
func (NotOnSale) isOffer()    {}
func (Held) isHold()          {}
func (Waiting) isHold()       {}
func (Paid) isHold()          {}
func (Refused) isHold()       {}
func (Released) isRelease()   {}
func (Paid) isRelease()       {}
func (Refused) isRelease()    {}
func (Kept) isPaying()        {}
func (Paid) isPaying()        {}
func (NotHeld) isPaying()     {}
func (Sold) isSettle()        {}
func (Returned) isSettle()    {}
func (Refund) isSettle()      {}
func (Unknown) isSettle()     {}
func (HeldCart) isShow()      {}
func (PaidCart) isShow()      {}
func (WaitingCart) isShow()   {}
func (EmptyCart) isShow()     {}
func (TakenBack) isTakeBack() {}
func (Refused) isTakeBack()   {}
