package sluice

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The first and the longest pause after all nodes have failed.
	pauseMin = 25 * time.Millisecond
	pauseMax = 500 * time.Millisecond
	// Calls still fail for this long after the nodes are back.
	probePause = 200 * time.Millisecond
	// A client that makes fewer requests gains nothing from a search for the leader.
	forwardedMin = 8
	// The pause between two searches doubles while the leader stays, because no URL may lead to it.
	searchPauseMin = time.Second
	searchPauseMax = 5 * time.Minute
)

// probe is a cheap request that needs a leader.
var probe = request{method: http.MethodGet, path: "/v1/reservations/probe"}

// cluster sends a request to one node after the other, and knows whether any of them answers.
type cluster struct {
	options   Options
	urls      []string
	header    http.Header
	transport *http.Transport
	singles   chan struct{}
	// life ends with Close.
	life context.Context
	end  context.CancelFunc

	preferred atomic.Int32
	// outage exists from a call that has run out of time until the next answer.
	outage atomic.Pointer[outage]
	search leaderSearch
}

// outage has a cause once each node has failed a probe.
type outage struct{ cause atomic.Pointer[error] }

type leaderSearch struct {
	sync.Mutex
	forwarded int
	leader    string
	pause     time.Duration
	next      time.Time
}

// terms are the time that a call has, and whether it may have taken effect.
type terms struct {
	ctx               context.Context
	deadline          time.Time
	timeout           time.Duration
	isChange, inDoubt bool
}

func newCluster(nodes string, options Options) (*cluster, error) {
	err := options.fillDefaults()
	urls, ofURLs := options.readURLs(nodes)
	header, ofHeader := options.commonHeader()
	transport, ofTLS := options.newTransport()
	if err := errors.Join(err, ofURLs, ofHeader, ofTLS); err != nil {
		return nil, err
	}
	c := &cluster{options: options, urls: urls, header: header, transport: transport}
	c.singles = make(chan struct{}, singlesMax)
	c.life, c.end = context.WithCancel(context.Background())
	c.preferred.Store(rand.Int32N(int32(len(urls))))
	return c, nil
}

func (c *cluster) close() {
	c.end()
	c.transport.CloseIdleConnections()
}

func (c *cluster) preferredNode() int { return int(c.preferred.Load()) }

// patience is the time for one request.
func (c *cluster) patience() time.Duration { return min(c.options.AttemptTimeout, c.options.Timeout) }

// traceOf ignores an invalid header, which a shop may have from a stranger.
func (c *cluster) traceOf(ctx context.Context) string {
	if c.options.Trace != nil {
		if trace := c.options.Trace(ctx); traceparent.MatchString(trace) {
			return trace
		}
	}
	return ""
}

func (c *cluster) termsOf(ctx context.Context, isChange bool) terms {
	now := time.Now()
	t := terms{ctx: ctx, deadline: now.Add(c.options.Timeout), timeout: c.options.Timeout, isChange: isChange}
	if deadline, hasOne := ctx.Deadline(); hasOne && deadline.Before(t.deadline) {
		t.deadline, t.timeout = deadline, deadline.Sub(now)
	}
	return t
}

// sleep returns false if the call has no time for it.
func (t *terms) sleep(pause time.Duration) bool {
	if pause >= time.Until(t.deadline) {
		return false
	}
	if pause > 0 {
		select {
		case <-time.After(pause):
		case <-t.ctx.Done():
		}
	}
	return t.ctx.Err() == nil
}

func (t *terms) errorFor(cause error) error {
	kind := ErrUnavailable
	if t.inDoubt {
		kind = ErrOutcomeUnknown
	}
	if ended := t.ctx.Err(); ended != nil && ended != cause {
		return fmt.Errorf("%w: %w (%w)", kind, cause, ended)
	}
	return fmt.Errorf("%w: %w", kind, cause)
}

func (c *cluster) failFast(t *terms) error {
	if c.life.Err() != nil {
		return t.errorFor(errors.New("the shop is closed"))
	}
	if err := t.ctx.Err(); err != nil {
		return t.errorFor(err)
	}
	if known := c.outage.Load(); known != nil && known.cause.Load() != nil {
		return t.errorFor(fmt.Errorf("no node answers: %w", *known.cause.Load()))
	}
	return nil
}

func (c *cluster) call(ctx context.Context, call request) (*document, error) {
	t := c.termsOf(ctx, call.method != http.MethodGet)
	t.deadline = t.deadline.Add(call.wait)
	return c.callWithin(&t, call)
}

func (c *cluster) callWithin(t *terms, call request) (*document, error) {
	if err := c.failFast(t); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithDeadline(t.ctx, t.deadline)
	defer cancel()
	answer, err := c.retry(t, func() reply {
		answer, _ := c.once(ctx, c.preferredNode(), call)
		return answer
	})
	return answer.doc, err
}

// retry makes attempts until one has an answer that stays true, whatever copies are on their way.
func (c *cluster) retry(t *terms, attempt func() reply) (reply, error) {
	var cause error
	var lost *failure
	for attempts, refusals, pause := 1, 0, pauseMin; ; attempts++ {
		answer := attempt()
		if lost = answer.failure; lost == nil {
			// "Later" says nothing about an earlier attempt.
			if doc := answer.doc; doc == nil || !t.inDoubt || doc.httpStatus != http.StatusTooManyRequests {
				return answer, t.check(doc)
			}
			lost = &failure{cause: errors.New("a retry was limited"), retryAfter: answer.doc.RetryAfterMs.duration()}
		}
		t.inDoubt = t.inDoubt || (lost.wasSent && t.isChange)
		if lost.isLocal {
			break
		}
		// An attempt that the deadline has cut short says less than the one before it.
		if attempts == 1 || time.Until(t.deadline) > pauseMin {
			cause = lost.cause
		}
		if refusals++; !lost.isRefusal {
			refusals = 0
		}
		var wait time.Duration
		if attempts%len(c.urls) == 0 {
			wait, pause = max(pause/2+rand.N(pause/2), lost.retryAfter), min(2*pause, pauseMax)
		}
		if refusals == len(c.urls) || !t.sleep(wait) {
			break
		}
	}
	if cause == nil {
		return reply{}, t.errorFor(lost.cause)
	}
	if own := new(outage); !lost.isRefusal && t.ctx.Err() != context.Canceled && c.outage.CompareAndSwap(nil, own) {
		go c.watch(own)
	}
	return reply{}, t.errorFor(cause)
}

// check returns the error for a document that is no result.
func (t *terms) check(doc *document) error {
	switch {
	case doc == nil:
		return nil
	case !slices.Contains(statuses, doc.word):
		// It could be a yes or a no.
		return fmt.Errorf("%w: the status %s is unknown", ErrOutcomeUnknown, doc.word)
	case t.inDoubt && doc.isDenied():
		return t.errorFor(errors.New("a retry was " + doc.word))
	case doc.isRejection():
		return doc.rejection()
	}
	return nil
}

// learn names the node in each failure, and moves on from it. It returns whether any call has an answer.
func (c *cluster) learn(node int, replies ...reply) (hasAnswer bool) {
	for nth, answer := range replies {
		if answer.failure == nil {
			hasAnswer = true
			continue
		}
		named := *answer.failure
		named.cause = fmt.Errorf("%s: %w", c.urls[node], named.cause)
		replies[nth].failure = &named
	}
	if hasAnswer {
		c.outage.Store(nil)
	} else {
		c.preferred.CompareAndSwap(int32(node), int32((node+1)%len(c.urls)))
	}
	return hasAnswer
}

// watch probes the nodes until one answers. Calls fail fast once each of them has failed.
func (c *cluster) watch(own *outage) {
	for probes, first := 1, c.preferredNode(); c.outage.Load() == own && c.life.Err() == nil; probes++ {
		node := (first + probes - 1) % len(c.urls)
		switch answer, _ := c.once(c.life, node, probe); {
		case answer.failure == nil:
			c.preferred.Store(int32(node))
		case answer.failure.isRefusal:
			// A proxy may refuse probes, and still pass on other calls.
			c.outage.CompareAndSwap(own, nil)
		case probes%len(c.urls) == 0:
			own.cause.Store(&answer.failure.cause)
			time.Sleep(probePause)
		}
	}
}

// noteLeader looks for the leader if a follower has answered. That only saves time.
func (c *cluster) noteLeader(node int, leader string) {
	if leader == "" || leader == "self" || node != c.preferredNode() || !c.search.isDue(leader) {
		return
	}
	for other := range c.urls {
		if other == node {
			continue
		}
		go func() {
			if answer, leader := c.once(c.life, other, probe); answer.failure == nil && leader == "self" {
				c.preferred.Store(int32(other))
			}
		}()
	}
}

func (s *leaderSearch) isDue(leader string) bool {
	s.Lock()
	defer s.Unlock()
	if s.forwarded++; s.forwarded < forwardedMin || (leader == s.leader && time.Now().Before(s.next)) {
		return false
	}
	if s.pause = min(2*s.pause, searchPauseMax); leader != s.leader {
		s.pause = searchPauseMin
	}
	s.leader, s.next = leader, time.Now().Add(s.pause)
	return true
}
