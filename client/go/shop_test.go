package sluice_test

// These tests need a node in SLUICE_NODES. engine/tests/clients has those for faults.

import (
	"bytes"
	"context"
	"encoding/json/v2"
	"errors"
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	sluice "sluice.example/sluice.git/client/go"
)

type stage struct {
	*testing.T
	shop *sluice.Shop
	// name is that of its drop, its product and its group.
	name string
}

func newStage(t *testing.T) stage {
	shop, err := sluice.NewShop(os.Getenv("SLUICE_NODES"), &sluice.Options{Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shop.Close)
	return stage{t, shop, strings.ToLower(t.Name())}
}

// apply puts the name of the test in place of each NAME. The drop has begun a moment ago.
func (s stage) apply(terms string) {
	opens := time.Now().UTC().Truncate(time.Minute).Format(time.RFC3339)
	file := strings.ReplaceAll("drop = 'NAME'\nopens = '"+opens+"'\n"+terms, "NAME", s.name)
	s.post("drop-files", map[string]string{"file": file, "accept": "offers"})
}

func (s stage) post(path string, body any) {
	text, _ := json.Marshal(body)
	response, err := http.Post(os.Getenv("SLUICE_NODES")+"/v1/"+path, "application/json", bytes.NewReader(text))
	if err != nil {
		s.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		_ = response.Write(os.Stderr)
		s.Fatal(path)
	}
}

func (s stage) hold(user string, units int, options *sluice.HoldOptions) (sluice.HoldResult, error) {
	return s.shop.Hold(s.Context(), s.name+user, user, []sluice.Item{{Product: s.name, Quantity: units}}, options)
}

func (s stage) equal(got, wanted any) {
	s.Helper()
	if !reflect.DeepEqual(got, wanted) {
		s.Fatalf("got %+v, and not %+v", got, wanted)
	}
}

func as[T any](result any, err error) T {
	if err != nil {
		panic(err)
	}
	return result.(T)
}

func TestOffer(t *testing.T) {
	s, ctx := newStage(t), t.Context()
	reason := func() string { return as[sluice.NotOnSale](s.shop.Offer(ctx, s.name)).Reason }
	s.equal(reason(), "unknown_product")
	s.apply("products.NAME = { stock = 3, limit = 2 }")
	offer := as[sluice.OnSale](s.shop.Offer(ctx, s.name))
	s.equal([]any{offer.Units, offer.Limit, offer.Deal.Drop}, []any{int64(3), int64(2), s.name})
	s.equal(as[sluice.Refused](s.hold("ada", 3, nil)).Items[0].Limit, int64(2))
	ada, bob := as[sluice.Held](s.hold("ada", 2, nil)), as[sluice.Held](s.hold("bob", 1, nil))
	s.equal(reason(), "all_held")
	as[sluice.Sold](s.shop.Settle(ctx, ada.Reference, "pi_1", nil))
	as[sluice.Sold](s.shop.Settle(ctx, bob.Reference, "pi_2", nil))
	s.equal(reason(), "sold_out")
	s.post("drops/"+s.name+"/pause", map[string]string{})
	s.equal([]string{reason(), as[sluice.Refused](s.hold("cleo", 1, nil)).Reason}, []string{"paused", "paused"})
}

func TestEvents(t *testing.T) {
	s, ctx := newStage(t), t.Context()
	s.apply("products.NAME.stock = 2\n[waiting_list]\nanswer_time = '1h'\n[groups.NAME]")
	wait := &sluice.HoldOptions{Wait: true, Note: "gift"}
	as[sluice.Held](s.hold("ada", 2, nil))
	s.equal(*as[sluice.Waiting](s.hold("bob", 2, wait)).Ahead, int64(0))
	as[sluice.Waiting](s.hold("cleo", 2, wait))
	s.equal(*as[sluice.WaitingCart](s.shop.Show(ctx, s.name+"cleo")).Ahead, int64(1))
	for _, user := range []string{"ada", "cleo"} {
		as[sluice.Released](s.shop.Release(ctx, s.name+user, user, nil))
	}
	reference := as[sluice.Held](s.hold("bob", 2, wait)).Reference
	as[sluice.Sold](s.shop.Settle(ctx, reference, "pi_1", nil))
	as[sluice.Refund](s.shop.Settle(ctx, reference, "pi_2", nil))
	as[sluice.Refused](s.shop.TakeBack(ctx, reference, &sluice.TakeBackOptions{Payment: "pi_2"}))
	as[sluice.TakenBack](s.shop.TakeBack(ctx, reference, &sluice.TakeBackOptions{FailedPayment: "pi_1"}))

	var events []sluice.Event
	running, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	s.equal(s.shop.Consume(running, s.name, func(event sluice.Event) error {
		// The group also has the events of earlier tests.
		if offer, _ := event.(sluice.CartOffered); events == nil && offer.Product != s.name {
			return nil
		}
		if events = append(events, event); len(events) == 5 {
			stop()
		}
		return nil
	}, nil), nil)
	s.equal(events[0].(sluice.CartOffered).Reference, reference)
	s.equal(events[1].(sluice.CartLost).Reason, "withdrawn")
	sold := events[2].(sluice.ItemSold)
	s.equal([]any{sold.User, sold.Quantity, sold.Note, sold.Payment}, []any{"bob", 2, "gift", "pi_1"})
	s.equal(events[3].(sluice.RefundDue).Payment, "pi_2")
	s.equal(events[4].(sluice.ItemReturned).PaymentFailed, true)
}

func TestAnEndedContextDoesNothing(t *testing.T) {
	s := newStage(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.shop.Settle(ctx, "reference", "pi_1", nil)
	s.equal([]bool{errors.Is(err, sluice.ErrUnavailable), errors.Is(err, context.Canceled)}, []bool{true, true})
}

func TestAMistakeIsAnError(t *testing.T) {
	s := newStage(t)
	_, err := s.hold("ada", 1, &sluice.HoldOptions{Deals: []string{"other"}})
	s.equal(strings.Contains(err.Error(), "Deals"), true)
	_, err = s.shop.TakeBack(t.Context(), "reference", &sluice.TakeBackOptions{Items: []sluice.Item{}})
	s.equal(strings.Contains(err.Error(), "needs units and an ID"), true)
	_, err = s.shop.Settle(t.Context(), "no reference", "pi_1", nil)
	s.equal(err.(*sluice.RejectedError).Code, "invalid")
	_, err = s.hold("ada", -1, nil)
	s.equal(err.(*sluice.RejectedError).Code, "invalid")
}

func TestABuyerKeyIsThatOfTheOtherPackages(t *testing.T) {
	s := stage{T: t}
	s.equal(as[string](sluice.BuyerKey([]byte("sixteen bytes ok"), "card", "fp_ü")), "card:157d0532-6e9a1509b02b5045")
}
