package sluice

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// With fewer requests in flight, one that stalls would delay more calls. With more, frames shrink.
	flightsMax = 4
	// The limit of the server, and a size that fits into the usual buffer of a load balancer.
	frameCallsMax = 256
	frameBytesMax = 14_000
	// What the lane remembers of attempts without an answer, and what one header can name.
	doubtedCartsMax = 10_000
	cartAttemptsMax = 32
	givenUpMax      = 512
)

var (
	errWaited   = errors.New("the call has waited too long in the client")
	errNoAnswer = errors.New("no answer in time")
	traceparent = regexp.MustCompile(`^[0-9A-Za-z-]{55,256}$`)
)

// lane lets the calls that wait at the same time share a request. A single caller never waits, and
// many callers make frames without a timer.
type lane struct {
	cluster    *cluster
	isForHolds bool
	// calls counts those that have begun and not ended.
	calls atomic.Int64

	mutex sync.Mutex
	// A later attempt does not wait behind newer calls.
	retries, queue []*frameCall
	flights        int
	isBoarding     bool
	// unanswered has the attempts that the next request for each cart must give up, so that a
	// delayed hold cannot undo a later one.
	unanswered map[string][]string
}

// flight is one request with a frame.
type flight struct {
	departure
	attempt string
	givenUp map[string]bool
	calls   []*frameCall
	size    int
	cancel  context.CancelFunc
}

// admit lets a call begin. Call dismiss when it has ended.
func (l *lane) admit(t *terms, call *frameCall) error {
	if err := l.cluster.failFast(t); err != nil {
		return err
	}
	if call.size() > frameBytesMax {
		return &RejectedError{"invalid", fmt.Sprintf("the texts of a call have at most %d bytes", frameBytesMax)}
	}
	if waiting := l.calls.Add(1) - 1; waiting >= int64(l.cluster.options.CallsMax) {
		l.dismiss()
		return t.errorFor(fmt.Errorf("%d calls already wait, see CallsMax", waiting))
	}
	call.add("traceparent", l.cluster.traceOf(t.ctx))
	// In an overload, each call would otherwise leave too late for its answer.
	call.leaveBy = t.deadline.Add(-t.timeout / 10)
	return nil
}

func (l *lane) dismiss() { l.calls.Add(-1) }

// attempt sends a call once.
func (l *lane) attempt(t *terms, call *frameCall) reply {
	call.timer.Reset(time.Until(t.deadline))
	defer call.timer.Stop()
	l.mutex.Lock()
	call.flight = nil
	if call.isRetry {
		l.retries = append(l.retries, call)
	} else {
		l.queue = append(l.queue, call)
	}
	l.planFlight()
	l.mutex.Unlock()
	select {
	case answer := <-call.done:
		return answer
	case <-call.timer.C:
	case <-t.ctx.Done():
	}
	return l.abandon(call)
}

// abandon ends an attempt whose caller leaves.
func (l *lane) abandon(call *frameCall) reply {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	select {
	case answer := <-call.done:
		return answer
	default:
	}
	call.isAbandoned = true
	switch {
	case call.flight == nil:
		return reply{failure: &failure{cause: errWaited, isLocal: true}}
	case call.flight.callOff():
		// The other calls of this frame try again at once.
		call.flight.cancel()
		return reply{failure: &failure{cause: errors.New("no connection in time")}}
	}
	l.doubt(call)
	return reply{failure: &failure{cause: errNoAnswer, wasSent: true}}
}

// planFlight needs the mutex.
func (l *lane) planFlight() {
	if !l.isBoarding && l.flights < flightsMax && len(l.retries)+len(l.queue) > 0 {
		l.isBoarding = true
		l.flights++
		go l.fly()
	}
}

func (l *lane) fly() {
	l.mutex.Lock()
	// The callers that are ready to run come first, as long as they add to the frame.
	for waiting := -1; waiting != len(l.queue) && len(l.queue) < frameCallsMax; l.mutex.Lock() {
		waiting = len(l.queue)
		l.mutex.Unlock()
		runtime.Gosched()
	}
	ctx, cancel := context.WithTimeout(context.Background(), l.cluster.patience())
	defer cancel()
	own := &flight{attempt: fmt.Sprintf("%016x", rand.Uint64()|1), cancel: cancel}
	l.board(own)
	frame := writeFrame(own.calls, own.size)
	l.isBoarding = false
	l.planFlight()
	l.mutex.Unlock()

	var replies []reply
	if len(own.calls) > 0 {
		replies = l.send(ctx, own, frame)
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for nth, call := range own.calls {
		l.land(call, replies[nth])
	}
	l.flights--
	l.planFlight()
}

// board takes the calls for the next frame. It needs the mutex.
func (l *lane) board(own *flight) {
	now := time.Now()
	own.calls = make([]*frameCall, 0, min(len(l.retries)+len(l.queue), frameCallsMax))
	for _, queue := range []*[]*frameCall{&l.retries, &l.queue} {
		taken := 0
		for _, call := range *queue {
			size := own.size + call.size()
			isFull := size > frameBytesMax || len(own.calls) == frameCallsMax || len(own.givenUp) > givenUpMax
			if isFull && len(own.calls) > 0 {
				break
			}
			taken++
			if !call.isRetry && now.After(call.leaveBy) {
				l.land(call, reply{failure: &failure{cause: errWaited, isLocal: true}})
			} else if !call.isAbandoned {
				call.flight, call.isRetry = own, true
				own.calls, own.size = append(own.calls, call), size
				own.giveUp(l.unanswered[call.subject])
			}
		}
		clear((*queue)[:taken])
		*queue = (*queue)[taken:]
	}
}

func (f *flight) giveUp(attempts []string) {
	for _, attempt := range attempts {
		if f.givenUp == nil {
			f.givenUp = map[string]bool{}
		}
		f.givenUp[attempt] = true
	}
}

func (l *lane) send(ctx context.Context, own *flight, frame []byte) []reply {
	// With the lane, a load balancer can spare payments from its rate limit.
	header := http.Header{"Content-Type": {frameType}, "Sluice-Lane": {"settle"}}
	if l.isForHolds {
		header["Sluice-Lane"], header["Sluice-Attempt"] = []string{"take"}, []string{own.attempt}
	}
	if own.givenUp != nil {
		header.Set("Sluice-Given-Up", strings.Join(slices.Collect(maps.Keys(own.givenUp)), ","))
	}
	node := l.cluster.preferredNode()
	response, lost := l.cluster.exchange(ctx, node, &own.departure, http.MethodPost, "/v1/batch", header, frame)
	var replies []reply
	if lost == nil && response.status == http.StatusOK {
		if replies = readFrame(response.body, own.calls); replies == nil {
			lost = response.asFailure()
		}
	}
	if replies == nil {
		replies = slices.Repeat([]reply{response.asReply(lost)}, len(own.calls))
	}
	if l.cluster.learn(node, replies...) {
		l.cluster.noteLeader(node, response.leader)
	}
	return replies
}

// land needs the mutex.
func (l *lane) land(call *frameCall, answer reply) {
	if call.isAbandoned {
		return
	}
	if answer.failure == nil && len(l.unanswered) > 0 && (answer.doc == nil || !answer.doc.isRejection()) {
		delete(l.unanswered, call.subject)
	} else if answer.failure != nil && answer.failure.wasSent {
		l.doubt(call)
	}
	call.done <- answer
}

// doubt notes that an attempt may still arrive. It needs the mutex.
func (l *lane) doubt(call *frameCall) {
	if !l.isForHolds {
		return
	}
	if l.unanswered == nil {
		l.unanswered = map[string][]string{}
	}
	for cart := range l.unanswered {
		if len(l.unanswered) < doubtedCartsMax {
			break
		}
		delete(l.unanswered, cart)
	}
	attempts := append(l.unanswered[call.subject], call.flight.attempt)
	l.unanswered[call.subject] = attempts[max(0, len(attempts)-cartAttemptsMax):]
}
