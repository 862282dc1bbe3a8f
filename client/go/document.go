package sluice

import (
	"encoding/json/v2"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// reply is how an attempt ends: with a failure, a document, or one of the frequent results.
type reply struct {
	failure *failure
	doc     *document
	result  any
}

// failure is an attempt without an answer.
type failure struct {
	cause error
	// wasSent is false only if no node can have received the request.
	wasSent bool
	// isLocal says that it has ended in the client, and so says nothing about a node.
	isLocal bool
	// isRefusal says that a proxy has refused the request, and would do so again.
	isRefusal  bool
	retryAfter time.Duration
}

// number is a JSON number, or a string with one of 64 bits.
type number uint64

func (n *number) UnmarshalJSON(text []byte) error {
	value, err := strconv.ParseUint(strings.Trim(string(text), `"`), 10, 64)
	*n = number(value)
	return err
}

// time is zero for 0 and for 2^64 - 1, which the server writes if there is no such time.
func (n number) time() time.Time {
	if n == 0 || n > math.MaxInt64 {
		return time.Time{}
	}
	return time.UnixMilli(int64(n))
}

func (n number) duration() time.Duration { return time.Duration(n) * time.Millisecond }

// bound takes 0 for no bound.
func (n number) bound() int64 {
	if n == 0 {
		return Unlimited
	}
	return int64(n)
}

// document has the fields of all answers that a shop reads. Several calls of a frame can share one.
type document struct {
	// word is the status of a success, or the code of a problem.
	word       string
	httpStatus int
	// text is the JSON, for the answers with fields of their own.
	text []byte

	Status       any            `json:"status"`
	Code         string         `json:"code"`
	Detail       string         `json:"detail"`
	Message      Sentence       `json:"message"`
	Cause        string         `json:"cause"`
	Tag          *number        `json:"tag"`
	Reference    string         `json:"reference"`
	Payment      string         `json:"payment"`
	Order        string         `json:"order"`
	User         string         `json:"user"`
	Note         string         `json:"note"`
	Items        []documentItem `json:"items"`
	FailedItems  []documentItem `json:"failed_items"`
	Ahead        *number        `json:"ahead"`
	Returned     number         `json:"returned"`
	Repeated     bool           `json:"repeated"`
	Paused       bool           `json:"paused"`
	DeadlineMs   number         `json:"deadline_ms"`
	TurnEndsMs   number         `json:"turn_ends_ms"`
	OpensMs      number         `json:"opens_ms"`
	RetryAfterMs number         `json:"retry_after_ms"`
	Room         string         `json:"room"`
	WaitPath     string         `json:"wait_path"`
	UnpaidCart   string         `json:"unpaid_cart"`
	KeyKind      string         `json:"key_kind"`
}

type documentItem struct {
	Product  string `json:"product"`
	Status   string `json:"status"`
	Quantity number `json:"quantity"`
	Returned number `json:"returned"`
	Drop     string `json:"drop"`
	SlotMs   number `json:"slot_ms"`
	Free     number `json:"free"`
	Limit    number `json:"limit"`
	Binds    string `json:"binds"`
}

// inFrame stands for the HTTP status of an answer that has none but its own field.
const inFrame = 0

// readDocument returns false if the text is not from Sluice.
func readDocument(httpStatus int, text []byte) (reply, bool) {
	doc := &document{text: text, httpStatus: http.StatusOK}
	if json.Unmarshal(text, doc) != nil {
		return reply{}, false
	}
	switch status := doc.Status.(type) {
	case string:
		doc.word = status
	case float64:
		doc.word, doc.httpStatus = doc.Code, int(status)
	}
	// The error of a gateway can also have a code, such as "expired".
	if doc.word == "" || (httpStatus != inFrame && (httpStatus == http.StatusOK) != doc.isOK()) {
		return reply{}, false
	}
	if doc.httpStatus >= http.StatusInternalServerError {
		lost := &failure{cause: errors.New(doc.Detail), wasSent: true, retryAfter: doc.RetryAfterMs.duration()}
		return reply{failure: lost}, true
	}
	return reply{doc: doc}, true
}

func (d *document) isOK() bool { return d.httpStatus == http.StatusOK }

// isDenied says that the answer tells nothing about an earlier copy of its request.
func (d *document) isDenied() bool {
	return d.word == "unauthenticated" || d.word == "forbidden" || d.word == "full"
}

// isRejection says that the request is wrong, whoever the buyer is. For a hold, "full" is a refusal.
func (d *document) isRejection() bool {
	switch d.word {
	case "unauthenticated", "forbidden", "invalid", "too_old", "maybe_forgotten", "needs_upgrade",
		"key_missing", "secret_changed":
		return true
	}
	return false
}

func (d *document) rejection() error {
	if d.word == "key_missing" {
		return &RejectedError{d.word, "the drop needs a key of the kind " + d.KeyKind}
	}
	return &RejectedError{d.word, d.Detail}
}
