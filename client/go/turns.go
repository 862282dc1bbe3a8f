package sluice

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// A hold follows this many tags at once. Then other processes race for its cart.
	promptTags  = 4
	tagPauseMax = 25 * time.Millisecond
)

// cartTurns lets the calls for one cart run one after the other, in their order.
type cartTurns struct {
	mutex sync.Mutex
	// waiting has an entry for each cart with a call under way.
	waiting map[string][]chan struct{}
}

// enter waits for the earlier calls. Unless it fails, call leave.
func (c *cartTurns) enter(t *terms, cart string) error {
	c.mutex.Lock()
	earlier, isBusy := c.waiting[cart]
	if !isBusy {
		if c.waiting == nil {
			c.waiting = map[string][]chan struct{}{}
		}
		c.waiting[cart] = nil
		c.mutex.Unlock()
		return nil
	}
	turn := make(chan struct{})
	c.waiting[cart] = append(earlier, turn)
	c.mutex.Unlock()
	select {
	case <-turn:
		return nil
	case <-time.After(time.Until(t.deadline)):
	case <-t.ctx.Done():
	}
	if !c.withdraw(cart, turn) {
		c.leave(cart)
	}
	return t.errorFor(errors.New("an earlier call for this cart has not ended"))
}

// withdraw returns false if the turn has come meanwhile.
func (c *cartTurns) withdraw(cart string, turn chan struct{}) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	place := slices.Index(c.waiting[cart], turn)
	if place >= 0 {
		c.waiting[cart] = slices.Delete(c.waiting[cart], place, place+1)
	}
	return place >= 0
}

func (c *cartTurns) leave(cart string) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if later := c.waiting[cart]; len(later) > 0 {
		close(later[0])
		c.waiting[cart] = later[1:]
	} else {
		delete(c.waiting, cart)
	}
}

func pauseAfterTags(tags int) time.Duration {
	if tags <= promptTags {
		return 0
	}
	return rand.N(tagPauseMax)
}
