package sluice

import (
	"errors"
	"fmt"
)

// A call without an answer ends with one of these. Tell them apart with [errors.Is].
var (
	// ErrUnavailable means that this call has done nothing. Try again later.
	ErrUnavailable = errors.New("sluice: nothing was done")
	// ErrOutcomeUnknown means that the call may have taken effect. Repeat it.
	ErrOutcomeUnknown = errors.New("sluice: the call may have taken effect, so repeat it")
)

// RejectedError means that the request is invalid or not allowed.
type RejectedError struct {
	// Code is a status such as "invalid" or "forbidden".
	Code string
	// Detail is a sentence for your log.
	Detail string
}

func (e *RejectedError) Error() string { return "sluice: " + e.Code + ": " + e.Detail }

// GapError means that these events were deleted before the group has read them.
type GapError struct {
	From, To uint64
}

func (e *GapError) Error() string {
	return fmt.Sprintf("sluice: the events %d to %d were deleted: reconcile, and set OnGap to continue", e.From, e.To)
}
