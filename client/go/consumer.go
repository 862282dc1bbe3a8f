package sluice

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	pollWait = time.Second
	// heartbeat must be well below the session timeout of the group.
	heartbeat       = 500 * time.Millisecond
	consumerPause   = 200 * time.Millisecond
	warningInterval = 10 * time.Second
)

// ConsumeOptions are those of [Shop.Consume].
type ConsumeOptions struct {
	// Member is the number of this process in the group. The default is a random one.
	Member uint64
	// OnGap accepts that these events were deleted. Without it, the loop ends with a [GapError],
	// unless only a restore has left the gap.
	OnGap func(from, to uint64) error
	// OnError gets the failures after which the loop goes on. The default logs them with slog.
	OnError func(error)
}

// Consume passes the sales, returns and refunds of an existing group to the handler, and goes on
// through outages. It returns nil when the context has ended or the shop is closed.
//
// If the handler fails, its event comes again after a growing delay. After a crash, an event can
// also come again. A group with the kind "joined" also gets the offers and losses of waiting carts.
func (s *Shop) Consume(ctx context.Context, group string, handler func(Event) error, options *ConsumeOptions) error {
	return s.cluster.consume(ctx, group, orDefault(options), func(stored *storedEvent) error {
		if event := stored.forShop(); event != nil {
			return handler(event)
		}
		return nil
	})
}

// consumer is the loop of one member of a group.
type consumer struct {
	ConsumeOptions
	cluster *cluster
	group   string
	handle  func(*storedEvent) error
	// running ends the loop after the present event. Requests have a context that outlasts it.
	running, requests context.Context
	// progress is the batch in work, and its last handled event.
	progress atomic.Pointer[acknowledgement]
}

type acknowledgement struct {
	Receipt string `json:"receipt"`
	// Upto is nil for the whole batch.
	Upto *uint64 `json:"upto,omitzero,string"`
}

type batch struct {
	Receipt      string        `json:"receipt"`
	Events       []storedEvent `json:"events"`
	GapFrom      number        `json:"gap_from"`
	GapTo        number        `json:"gap_to"`
	GapOfRestore bool          `json:"gap_of_restore"`
}

func (c *cluster) consume(ctx context.Context, group string, o ConsumeOptions, handle func(*storedEvent) error) error {
	if o.Member == 0 {
		o.Member = 1 + rand.Uint64N(1<<48)
	}
	if o.OnError == nil {
		o.OnError = func(err error) { slog.Error("the consumer of Sluice goes on", "error", err) }
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(c.life, stop)()
	own := &consumer{ConsumeOptions: o, cluster: c, group: group, handle: handle}
	own.running, own.requests = running, context.WithoutCancel(ctx)

	var session sync.WaitGroup
	hasEnded := make(chan struct{})
	session.Go(func() { own.keepSession(hasEnded) })
	defer func() {
		close(hasEnded)
		session.Wait()
		own.once(own.request(http.MethodDelete, fmt.Sprintf("members/%d", o.Member), nil))
	}()
	return own.run()
}

func (c *consumer) run() error {
	poll := c.request(http.MethodPost, fmt.Sprintf("members/%d/poll", c.Member), struct{}{})
	poll.path, poll.wait = fmt.Sprintf("%s&wait_ms=%d", poll.path, pollWait.Milliseconds()), pollWait
	idleReceipt := ""
	for c.running.Err() == nil {
		doc, err := c.insist(poll)
		if err != nil {
			return err
		}
		if doc == nil || !doc.isOK() {
			continue
		}
		var polled batch
		if err := json.Unmarshal(doc.text, &polled); err != nil {
			return fmt.Errorf("sluice: cannot read the events: %w", err)
		}
		isIdle := doc.word == "done" && len(polled.Events) == 0
		// An idle group need not write the same acknowledgement each second.
		if !isIdle || polled.Receipt != idleReceipt {
			if err := c.process(&polled, doc.word == "gap"); err != nil {
				return err
			}
		}
		if idleReceipt = ""; isIdle {
			idleReceipt = polled.Receipt
		}
	}
	return nil
}

func (c *consumer) process(polled *batch, isGap bool) error {
	progress := &acknowledgement{polled.Receipt, new(uint64)}
	c.progress.Store(progress)
	if from, to := uint64(polled.GapFrom), uint64(polled.GapTo); isGap && c.OnGap != nil {
		if err := c.OnGap(from, to); err != nil {
			return err
		}
	} else if isGap && !polled.GapOfRestore {
		return &GapError{from, to}
	}
	for nth := range polled.Events {
		event := &polled.Events[nth]
		if c.running.Err() != nil || c.progress.Load() == nil {
			return c.finish(progress)
		}
		if err := c.handle(event); err != nil {
			c.OnError(fmt.Errorf("group %s: event %d has failed: %w", c.group, event.Sequence, err))
			return c.fail(progress, event)
		}
		next := &acknowledgement{polled.Receipt, new(uint64(event.Sequence))}
		c.progress.CompareAndSwap(progress, next)
		progress = next
	}
	return c.finish(&acknowledgement{Receipt: polled.Receipt})
}

func (c *consumer) fail(progress *acknowledgement, event *storedEvent) error {
	// The stop itself may have caused the failure.
	if err := c.finish(progress); err != nil || c.running.Err() != nil {
		return err
	}
	// Each copy would count as a failed delivery, so it is sent once.
	nak := map[string]string{"receipt": progress.Receipt, "sequence": fmt.Sprint(event.Sequence)}
	if doc := c.once(c.request(http.MethodPost, "nak", nak)); doc != nil && doc.isOK() {
		c.pause(doc.RetryAfterMs.duration())
	} else {
		c.pause(consumerPause)
	}
	return nil
}

func (c *consumer) finish(done *acknowledgement) error {
	c.progress.Store(nil)
	ack := c.request(http.MethodPost, "ack", done)
	_, err := c.insist(ack)
	if c.cluster.life.Err() != nil {
		// A closed shop makes no calls, but its last handled events should not come again.
		c.once(ack)
	}
	return err
}

// keepSession acknowledges the progress of a slow handler. A silent member would lose its partitions.
func (c *consumer) keepSession(hasEnded <-chan struct{}) {
	for {
		select {
		case <-hasEnded:
			return
		case <-time.After(heartbeat):
		}
		if progress := c.progress.Load(); progress != nil {
			if doc := c.once(c.request(http.MethodPost, "ack", progress)); doc != nil && doc.word == "not_member" {
				c.progress.CompareAndSwap(progress, nil)
			}
		}
	}
}

// insist sends a request until it has an answer. It returns neither if the loop stops before.
func (c *consumer) insist(call request) (*document, error) {
	var nextWarning time.Time
	for {
		doc, err := c.cluster.call(c.requests, call)
		switch {
		case err == nil && (doc.word == "unknown_group" || doc.isDenied()):
			return nil, doc.rejection()
		case !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrOutcomeUnknown):
			return doc, err
		case c.cluster.life.Err() == nil && time.Now().After(nextWarning):
			c.OnError(fmt.Errorf("group %s: waiting for the cluster: %w", c.group, err))
			nextWarning = time.Now().Add(warningInterval)
		}
		if c.pause(consumerPause); c.running.Err() != nil {
			return nil, nil
		}
	}
}

func (c *consumer) request(method, path string, body any) request {
	call := newRequest(method, "/v1/groups/%s/"+path, "group", c.group)
	call.body = body
	return call
}

func (c *consumer) once(call request) *document {
	answer, _ := c.cluster.once(c.requests, c.cluster.preferredNode(), call)
	return answer.doc
}

func (c *consumer) pause(length time.Duration) {
	select {
	case <-time.After(length):
	case <-c.running.Done():
	}
}
