package sluice

// The binary frame in which holds and payments travel. docs/reference/shop-frame.md has its format.

import (
	"encoding/binary"
	"strconv"
	"sync"
	"time"
)

const frameType = "application/vnd.sluice.shop"

const (
	kindHold   = 1
	kindPaying = 2
	kindSettle = 3
)

// The first number of an answer. Any higher one names a document among the shared texts.
const (
	answerHeld    = 0
	answerSold    = 1
	firstDocument = 2
)

// frameCall is a hold, a release, a payment notice or a settle.
type frameCall struct {
	kind byte
	// subject is the cart or the reference, and party the user or the payment.
	subject, party string
	items          []CartItem
	// options has each name, and then its value.
	options []string
	// tag is the state of the cart that a hold expects, unless that is new.
	tag string

	// The lane's mutex guards the rest while an attempt is under way.
	isRetry, isAbandoned bool
	// leaveBy is the last moment for its first attempt.
	leaveBy time.Time
	flight  *flight
	done    chan reply
	timer   *time.Timer
}

// spareCalls saves most of what a call would allocate.
var spareCalls = sync.Pool{New: func() any { return &frameCall{done: make(chan reply, 1), timer: time.NewTimer(time.Hour)} }}

func newCall(kind byte, subject, party string) *frameCall {
	c := spareCalls.Get().(*frameCall)
	*c = frameCall{kind: kind, subject: subject, party: party, items: c.items[:0], options: c.options[:0], done: c.done, timer: c.timer}
	return c
}

// recycle leaves an abandoned call to the lane, which may still have it.
func (c *frameCall) recycle() {
	if !c.isAbandoned {
		spareCalls.Put(c)
	}
}

// add leaves out an empty value.
func (c *frameCall) add(name string, values ...string) {
	for _, value := range values {
		if value != "" {
			c.options = append(c.options, name, value)
		}
	}
}

func (c *frameCall) addFlag(name string, isSet bool) {
	if isSet {
		c.add(name, "true")
	}
}

// size is about its bytes in a frame.
func (c *frameCall) size() int {
	size := 8 + len(c.subject) + len(c.party) + len(c.tag)
	for _, item := range c.items {
		size += 6 + len(item.Product)
	}
	for _, text := range c.options {
		size += 2 + len(text)
	}
	return size
}

func writeFrame(calls []*frameCall, size int) []byte {
	frame := make([]byte, 0, size)
	writeNumber := func(number int) { frame = binary.AppendUvarint(frame, uint64(number)) }
	writeText := func(text string) {
		writeNumber(len(text))
		frame = append(frame, text...)
	}
	products := map[string]int{}
	for _, call := range calls {
		frame = append(frame, call.kind)
		writeText(call.subject)
		if call.kind != kindPaying {
			writeText(call.party)
		}
		if call.kind == kindHold {
			writeNumber(len(call.items))
		}
		for _, item := range call.items {
			if known, isKnown := products[item.Product]; isKnown {
				writeNumber(known)
			} else {
				writeNumber(len(products))
				writeText(item.Product)
				products[item.Product] = len(products)
			}
			writeText(strconv.Itoa(item.Quantity))
		}
		if call.tag == "" {
			writeNumber(len(call.options) / 2)
		} else {
			writeNumber(len(call.options)/2 + 1)
			writeText("tag")
			writeText(call.tag)
		}
		for _, text := range call.options {
			writeText(text)
		}
	}
	return frame
}

// readFrame returns nil unless the bytes are exactly one answer of Sluice for each call.
func readFrame(frame []byte, calls []*frameCall) []reply {
	reader := frameReader{rest: frame, documents: map[number]reply{}, refusals: map[refusalKey]HoldResult{}}
	replies := make([]reply, len(calls))
	for nth, call := range calls {
		if replies[nth] = reader.answer(call); reader.hasFailed {
			return nil
		}
	}
	if len(reader.rest) > 0 {
		return nil
	}
	return replies
}

type frameReader struct {
	rest      []byte
	shared    []string
	documents map[number]reply
	refusals  map[refusalKey]HoldResult
	hasFailed bool
}

// refusalKey is the same for the many holds of a rush that can share one result.
type refusalKey struct {
	doc     *document
	product string
}

func (r *frameReader) answer(call *frameCall) reply {
	switch kind := r.number(); {
	case kind == answerHeld && len(call.items) > 0:
		held := Held{Reference: r.text(), Items: make([]CartItem, len(call.items))}
		held.Order = call.subject + "#" + strconv.FormatUint(uint64(r.number()), 10)
		held.Deadline, held.TurnEnds = r.number().time(), r.number().time()
		for nth, item := range call.items {
			item.Drop, item.Slot = r.sharedText(r.number()), r.number().time()
			held.Items[nth] = item
		}
		return reply{result: held}
	case kind == answerSold && call.kind == kindSettle:
		order, isRepeated := r.text(), r.number() == 1
		return reply{result: Sold{Sentence(r.sharedText(r.number())), order, isRepeated, 0}}
	default:
		// The frequent kinds are no index, so they fail here if they do not suit their call.
		found, isKnown := r.documents[kind]
		if !isKnown {
			found, isKnown = readDocument(inFrame, []byte(r.sharedText(kind-firstDocument)))
			r.documents[kind] = found
			r.hasFailed = r.hasFailed || !isKnown
		}
		if found.doc != nil && found.doc.word == "insufficient" && len(call.items) > 0 {
			key := refusalKey{found.doc, call.items[0].Product}
			if r.refusals[key] == nil {
				r.refusals[key] = key.doc.refused(key.product)
			}
			return reply{result: r.refusals[key]}
		}
		return found
	}
}

func (r *frameReader) sharedText(index number) string {
	if index == number(len(r.shared)) {
		r.shared = append(r.shared, r.text())
	}
	if index >= number(len(r.shared)) {
		r.hasFailed = true
		return ""
	}
	return r.shared[index]
}

func (r *frameReader) text() string {
	length := r.number()
	if length > number(len(r.rest)) {
		r.hasFailed = true
		return ""
	}
	text := string(r.rest[:length])
	r.rest = r.rest[length:]
	return text
}

func (r *frameReader) number() number {
	value, length := binary.Uvarint(r.rest)
	if length <= 0 {
		r.hasFailed = true
		return 0
	}
	r.rest = r.rest[length:]
	return number(value)
}
