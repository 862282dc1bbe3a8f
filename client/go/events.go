package sluice

import (
	"cmp"
	"strings"
	"time"
)

// Event is [ItemSold], [ItemReturned], [RefundDue], [CartOffered], [CartLost] or [CustomerForgotten].
// One that comes twice has the same Sequence.
type Event interface{ isEvent() }

// OrderItem is what a sale and a return have in common. An order by staff has no Reference and no Payment.
type OrderItem struct {
	CartItem
	Sequence                              uint64
	Order, User, Note, Reference, Payment string
	// IsExchange says that no money is due.
	IsExchange bool
}

// ItemSold is an item to ship.
type ItemSold struct{ OrderItem }

// ItemReturned is units that have come back.
type ItemReturned struct {
	OrderItem
	// PaymentFailed says that no money has come. Stop the parcel, and give neither a refund nor credit.
	PaymentFailed bool
}

// RefundDue is a payment that has bought nothing.
type RefundDue struct {
	Sequence                   uint64
	Reference, Payment, Reason string
}

// ListedCart is a cart that has left a raffle or a waiting list.
type ListedCart struct {
	CartItem
	Sequence         uint64
	Cart, User, Note string
}

// CartOffered says that Sluice holds the units until the Deadline. Take a payment for the Reference.
type CartOffered struct {
	ListedCart
	Reference string
	Deadline  time.Time
}

// CartLost has the Reason "withdrawn", "lost", "called_off", "banned", "limit_reached" or "forgotten".
type CartLost struct {
	ListedCart
	Reason string
}

// CustomerForgotten says that staff have erased a customer. Erase what you have stored under this User too.
type CustomerForgotten struct {
	Sequence uint64
	User     string
}

func (ItemSold) isEvent()          {}
func (ItemReturned) isEvent()      {}
func (RefundDue) isEvent()         {}
func (CartOffered) isEvent()       {}
func (CartLost) isEvent()          {}
func (CustomerForgotten) isEvent() {}

// storedEvent is any event of a group.
type storedEvent struct {
	Sequence      number `json:"sequence"`
	Kind          string `json:"kind"`
	ID            string `json:"id"`
	Order         string `json:"order"`
	Cart          string `json:"cart"`
	User          string `json:"user"`
	Product       string `json:"product"`
	Quantity      number `json:"quantity"`
	Note          string `json:"note"`
	Drop          string `json:"drop"`
	SlotMs        number `json:"slot_ms"`
	DeadlineMs    number `json:"deadline_ms"`
	Reference     string `json:"reference"`
	Payment       string `json:"payment"`
	Refund        string `json:"refund"`
	Cause         string `json:"cause"`
	Step          string `json:"step"`
	PartOf        string `json:"part_of"`
	ForgottenUser string `json:"forgotten_user"`
	Drawn         bool   `json:"drawn"`
	Trial         bool   `json:"trial"`
}

// forShop returns nil for an event that leads to no parcel and no refund, and ends no wait.
func (e *storedEvent) forShop() Event {
	sequence := uint64(e.Sequence)
	units := CartItem{e.Product, int(e.Quantity), e.Drop, e.SlotMs.time()}
	listed := ListedCart{units, sequence, e.Cart, e.User, e.Note}
	item := OrderItem{units, sequence, cmp.Or(e.Order, e.ID), e.User, e.Note, e.Reference, e.Payment, e.PartOf == "exchange"}
	switch {
	case e.Refund != "":
		return RefundDue{sequence, e.Reference, e.Payment, e.Refund}
	case e.ForgottenUser != "":
		return CustomerForgotten{sequence, e.ForgottenUser}
	case e.Cart != "":
		switch e.Step {
		case "offered":
			return CartOffered{listed, e.Reference, e.DeadlineMs.time()}
		case "withdrawn", "lost", "called_off", "banned", "limit_reached", "forgotten":
			return CartLost{listed, e.Step}
		}
	case e.Drawn || e.Trial || e.PartOf == "transfer":
	case e.Kind == "confirmed":
		return ItemSold{item}
	case e.Kind == "returned":
		// An event from before ledger format 7 shows it only by its id.
		return ItemReturned{item, e.Cause == "payment_failed" || strings.HasPrefix(e.ID, "payment-failed:")}
	}
	return nil
}
