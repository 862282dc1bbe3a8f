package sluice

// With SLUICE_DRIVER, the test program runs the commands of engine/tests/clients/driver.py.

import (
	"bufio"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

type fields = map[string]any

type command struct {
	N                                       int
	Client, Call                            string
	Calls                                   []command
	Nodes                                   []string
	Token, CAFile                           string
	Headers                                 map[string]string
	TimeoutMs, AttemptTimeoutMs, CallsMax   number
	Traceparent                             string
	Cart, User, Product, Reference, Payment string
	Items                                   []Item
	Ticket, Note, ID, FailedPayment         string
	Keys                                    []string
	Revision                                uint64
	Wait, Slow                              bool
	Group, FailID                           string
	FailTimes, HandlerMs                    number
	GapMs                                   *number
	all                                     fields
}

type traceKey struct{}

var (
	shops, stops sync.Map
	output       sync.Mutex
	wordStart    = regexp.MustCompile(`([a-z])([A-Z])`)
)

func TestMain(m *testing.M) {
	if os.Getenv("SLUICE_DRIVER") == "" {
		os.Exit(m.Run())
	}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var c command
		err := json.Unmarshal(lines.Bytes(), &c, json.MatchCaseInsensitiveNames(true))
		if err := errors.Join(err, json.Unmarshal(lines.Bytes(), &c.all)); err != nil {
			panic(err)
		}
		go func() { c.print(c.reply()) }()
	}
}

func (c command) print(message fields) {
	message["n"] = c.N
	line, err := json.Marshal(message)
	if err != nil {
		panic(err)
	}
	output.Lock()
	defer output.Unlock()
	fmt.Printf("%s\n", line)
}

func (c command) reply() fields {
	result, err := c.run()
	if err == nil {
		return result
	}
	reply := fields{"error": "other", "message": err.Error()}
	if rejected, is := errors.AsType[*RejectedError](err); is {
		reply["error"], reply["status"] = "rejected", rejected.Code
	} else if errors.As(err, new(*GapError)) {
		reply["error"] = "gap"
	} else if errors.Is(err, ErrUnavailable) {
		reply["error"] = "unavailable"
	} else if errors.Is(err, ErrOutcomeUnknown) {
		reply["error"] = "outcome_unknown"
	}
	return reply
}

func (c command) run() (fields, error) {
	if c.Call == "open" {
		shop, err := NewShop(strings.Join(c.Nodes, ","), &Options{
			Token: c.Token, CAFile: c.CAFile, Headers: c.Headers, CallsMax: int(c.CallsMax),
			Timeout: c.TimeoutMs.duration(), AttemptTimeout: c.AttemptTimeoutMs.duration(),
			Trace: func(ctx context.Context) string { trace, _ := ctx.Value(traceKey{}).(string); return trace },
		})
		shops.Store(c.Client, shop)
		return fields{}, err
	}
	stored, _ := shops.Load(c.Client)
	shop := stored.(*Shop)
	ctx := context.WithValue(context.Background(), traceKey{}, c.Traceparent)
	if c.TimeoutMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.TimeoutMs.duration())
		defer cancel()
	}
	switch c.Call {
	case "close":
		shop.Close()
	case "stop":
		stop, _ := stops.Load(c.Client)
		stop.(context.CancelFunc)()
	case "consume":
		return fields{}, c.consume(shop)
	case "together":
		return c.together(), nil
	default:
		return c.callShop(ctx, shop)
	}
	return fields{}, nil
}

func (c command) together() fields {
	replies := make([]fields, len(c.Calls))
	var calls sync.WaitGroup
	for nth, call := range c.Calls {
		call.Client, call.all = c.Client, c.all["calls"].([]any)[nth].(fields)
		calls.Go(func() { replies[nth] = call.reply() })
	}
	calls.Wait()
	return fields{"replies": replies}
}

func (c command) callShop(ctx context.Context, shop *Shop) (fields, error) {
	switch c.Call {
	case "shop_hold":
		options := HoldOptions{Ticket: c.Ticket, Note: c.Note, Keys: c.Keys, Revision: c.Revision, Wait: c.Wait}
		return describe(shop.Hold(ctx, c.Cart, c.User, c.Items, &options))
	case "shop_release":
		return describe(shop.Release(ctx, c.Cart, c.User, &ReleaseOptions{c.Revision}))
	case "shop_paying":
		return describe(shop.Paying(ctx, c.Reference, &PayingOptions{c.Slow}))
	case "shop_settle":
		return describe(shop.Settle(ctx, c.Reference, c.Payment, &SettleOptions{c.Keys}))
	case "shop_show":
		return describe(shop.Show(ctx, c.Cart))
	case "shop_take_back":
		options := TakeBackOptions{Items: c.Items, ID: c.ID, Payment: c.Payment, FailedPayment: c.FailedPayment}
		return describe(shop.TakeBack(ctx, c.Reference, &options))
	}
	return c.callAsStaff(ctx, shop)
}

// The scenarios prepare and check a shop's calls with these, for which the package has no method.
var staffRoutes = map[string][3]string{
	"cancel":       {"POST", "/v1/reservations/%s/cancel", "id"},
	"extend":       {"POST", "/v1/reservations/%s/extend", "id"},
	"show_order":   {"GET", "/v1/reservations/%s/items", "id"},
	"return_units": {"POST", "/v1/returns", ""},
	"show_product": {"GET", "/v1/products/%s", "product"},
	"put_product":  {"PUT", "/v1/products/%s", "product"},
	"ticket":       {"POST", "/v1/sales/%s/tickets", "sale"},
	"join":         {"POST", "/v1/sales/%s/line/join", "sale"},
	"claim":        {"POST", "/v1/sales/%s/line/claim", "sale"},
	"leave":        {"POST", "/v1/sales/%s/line/leave", "sale"},
}

func (c command) callAsStaff(ctx context.Context, shop *Shop) (fields, error) {
	route, isKnown := staffRoutes[c.Call]
	if !isKnown {
		return nil, fmt.Errorf("the driver lacks the call %s", c.Call)
	}
	call, body := request{method: route[0], path: route[1]}, maps.Clone(c.all)
	for _, name := range []string{"n", "client", "call", "id", "timeout_ms", route[2]} {
		delete(body, name)
	}
	if route[2] != "" {
		call = newRequest(route[0], route[1], route[2], c.all[route[2]].(string))
	} else if call.id = c.ID; c.ID == "" {
		call.id = fmt.Sprintf("%s-%d", c.Client, c.N)
	}
	if call.method != "GET" {
		call.body = body
	}
	doc, err := shop.cluster.call(ctx, call)
	if err != nil {
		return nil, err
	}
	answer := fields{"id": call.id}
	err = json.Unmarshal(doc.text, &answer)
	answer["status"], answer["ok"] = doc.word, doc.isOK() && doc.word != "queueing"
	return answer, err
}

// consume gets each event, because the scenarios use those of holds, which a shop does not see.
func (c command) consume(shop *Shop) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	stops.Store(c.Client, stop)
	options := ConsumeOptions{OnError: func(error) {}}
	if c.GapMs != nil {
		options.OnGap = func(from, to uint64) error {
			if time.Sleep(c.GapMs.duration()); c.FailID == "gap" {
				return errors.New("the scenario fails this gap")
			}
			c.print(fields{"event": fields{"id": "gap", "sequence": 0, "first": from, "last": to}})
			return nil
		}
	}
	return shop.cluster.consume(ctx, c.Group, options, func(event *storedEvent) error {
		if time.Sleep(c.HandlerMs.duration()); event.ID == c.FailID && c.FailTimes > 0 {
			c.FailTimes--
			return errors.New("the scenario fails this event")
		}
		c.print(fields{"event": event})
		return nil
	})
}

func describe(result any, err error) (fields, error) {
	if err != nil {
		return nil, err
	}
	reply := plain(reflect.ValueOf(result)).(fields)
	reply["status"] = snake(reflect.TypeOf(result).Name())
	return reply, nil
}

// plain names the fields of a result as the other packages do.
func plain(value reflect.Value) any {
	switch value.Kind() {
	case reflect.Slice:
		list := make([]any, value.Len())
		for nth := range list {
			list[nth] = plain(value.Index(nth))
		}
		return list
	case reflect.Struct:
		object := fields{}
		for field, part := range value.Fields() {
			switch it := part.Interface().(type) {
			case time.Time:
				object[snake(field.Name)+"_ms"] = it.UnixMilli()
			case time.Duration:
				object[snake(field.Name)+"_ms"] = it.Milliseconds()
			case Sentence:
				object["message"] = it
			default:
				object[snake(field.Name)] = plain(part)
			}
		}
		return object
	}
	return value.Interface()
}

func snake(name string) string { return strings.ToLower(wordStart.ReplaceAllString(name, "${1}_$2")) }
