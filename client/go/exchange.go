package sluice

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

// singlesMax limits the calls that each need their own request, and so their own connection.
const singlesMax = 256

const responseBytesMax = 64 << 20

var (
	// The rest of a proxy's page may repeat a secret header.
	pageTitle  = regexp.MustCompile(`(?i)<title>([ -;=-~]{1,100})</title>`)
	tlsRefusal = regexp.MustCompile(`remote error: tls: .*(certificate|handshake failure)`)
)

// request is a call in JSON.
type request struct {
	method, path string
	body         any
	// id is its idempotency key, if it has one.
	id string
	// wait is the time for which the node may wait for events.
	wait time.Duration
}

type response struct {
	status int
	body   []byte
	leader string
}

// departure decides once whether a request leaves or is called off.
type departure struct{ state atomic.Int32 }

const (
	hasLeft     = 1
	isCalledOff = 2
)

func (d *departure) leave() bool {
	return d.state.CompareAndSwap(0, hasLeft) || d.state.Load() == hasLeft
}

func (d *departure) callOff() bool {
	return d.state.CompareAndSwap(0, isCalledOff) || d.state.Load() == isCalledOff
}

// exchange sends one request to one node. The header becomes its own.
func (c *cluster) exchange(
	ctx context.Context, node int, own *departure, method, path string, header http.Header, body []byte,
) (response, *failure) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if !own.leave() {
			_ = got.Conn.Close()
		}
	}})
	outgoing, err := http.NewRequestWithContext(ctx, method, c.urls[node]+path, bytes.NewReader(body))
	if err != nil {
		return response{}, &failure{cause: err, isLocal: true}
	}
	maps.Copy(header, c.header)
	outgoing.Header, outgoing.Host = header, cmp.Or(header.Get("Host"), outgoing.Host)
	incoming, err := c.transport.RoundTrip(outgoing)
	if err == nil {
		defer incoming.Body.Close()
		if body, err = io.ReadAll(io.LimitReader(incoming.Body, responseBytesMax)); err == nil {
			return response{incoming.StatusCode, body, incoming.Header.Get("Sluice-Leader")}, nil
		}
	}
	lost := &failure{cause: err, wasSent: !own.callOff(), isRefusal: tlsRefusal.MatchString(err.Error())}
	if lost.isRefusal {
		lost.cause = fmt.Errorf("the TLS handshake was refused, check the client certificate: %w", err)
	} else if ctx.Err() != nil {
		lost.cause = errNoAnswer
	}
	return response{}, lost
}

// asReply reads a document, unless there is no response.
func (r response) asReply(lost *failure) reply {
	if lost != nil {
		return reply{failure: lost}
	}
	if answer, isOwn := readDocument(r.status, r.body); isOwn {
		return answer
	}
	return reply{failure: r.asFailure()}
}

// asFailure is for a response that is not from Sluice. A proxy can also replace the response to a
// request that a node has executed, so even its refusal leaves the outcome unknown.
func (r response) asFailure() *failure {
	status := fmt.Sprintf("HTTP %d", r.status)
	if title := pageTitle.FindSubmatch(r.body); title != nil {
		status += " (" + string(title[1]) + ")"
	}
	switch r.status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
	default:
		if r.status >= http.StatusMultipleChoices && r.status < http.StatusInternalServerError {
			cause := errors.New("a proxy has refused the request with " + status)
			return &failure{cause: cause, wasSent: true, isRefusal: true}
		}
	}
	return &failure{cause: errors.New(status + " without an answer of Sluice"), wasSent: true}
}

// once sends a request to a node, and also returns what that says about the leader.
func (c *cluster) once(ctx context.Context, node int, call request) (reply, string) {
	header, body := http.Header{}, []byte(nil)
	if call.body != nil {
		var err error
		if body, err = json.Marshal(call.body); err != nil {
			return reply{doc: &document{word: "invalid", Detail: err.Error()}}, ""
		}
		header.Set("Content-Type", "application/json")
	}
	if call.id != "" {
		header.Set("Idempotency-Key", displayString(call.id))
	}
	if trace := c.traceOf(ctx); trace != "" {
		header.Set("Traceparent", trace)
	}
	select {
	case c.singles <- struct{}{}:
		defer func() { <-c.singles }()
	case <-ctx.Done():
		return reply{failure: &failure{cause: errWaited, isLocal: true}}, ""
	}
	attempt, cancel := context.WithTimeout(ctx, c.patience()+call.wait)
	defer cancel()
	incoming, lost := c.exchange(attempt, node, new(departure), call.method, call.path, header, body)
	answers := []reply{incoming.asReply(lost)}
	if lost == nil || !errors.Is(ctx.Err(), context.Canceled) {
		c.learn(node, answers...)
	}
	return answers[0], incoming.leader
}

// displayString is the form of RFC 9651 that can hold any text.
func displayString(text string) string {
	var escaped strings.Builder
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '"' || b == '%' {
			fmt.Fprintf(&escaped, "%%%02x", b)
		} else {
			escaped.WriteByte(b)
		}
	}
	return `%"` + escaped.String() + `"`
}
