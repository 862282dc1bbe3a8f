// Holds carts and sells them, with the package or with go-redis and batches for a durable Valkey.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	sluice "sluice.example/sluice.git/client/go"
)

const (
	products = 10
	// One checkout of this many is timed.
	timedEvery = 7
)

// stock is either side. The reference is empty for "sold out".
type stock interface {
	hold(cart, user, product string) (reference string)
	settle(reference, payment string)
}

type withSluice struct{ shop *sluice.Shop }

func (s withSluice) hold(cart, user, product string) string {
	result := must(s.shop.Hold(context.Background(), cart, user, []sluice.Item{{Product: product, Quantity: 1}}, nil))
	if held, isHeld := result.(sluice.Held); isHeld {
		return held.Reference
	}
	if refused, isRefused := result.(sluice.Refused); !isRefused || refused.Reason != "insufficient" {
		log.Fatalf("refused: %+v", result)
	}
	return ""
}

func (s withSluice) settle(reference, payment string) {
	result := must(s.shop.Settle(context.Background(), reference, payment, nil))
	if _, isSold := result.(sluice.Sold); !isSold {
		log.Fatalf("not sold: %+v", result)
	}
}

var buyers atomic.Int64

// tally is what one caller has done.
type tally struct {
	checkouts, sold int
	times           []time.Duration
}

func (t *tally) buy(side stock, shop string) {
	buyer := buyers.Add(1)
	number := shop + "-" + strconv.FormatInt(buyer, 10)
	cart, product := "2026-"+number, "SNK-AIR-"+strconv.FormatInt(buyer%products, 10)
	timed := func(call func()) {
		if buyer%timedEvery != 0 {
			call()
			return
		}
		began := time.Now()
		call()
		t.times = append(t.times, time.Since(began))
	}
	var reference string
	t.checkouts++
	timed(func() { reference = side.hold(cart, "buyer-"+number+"@example.com", product) })
	if reference != "" {
		t.sold++
		timed(func() { side.settle(reference, "pi_"+cart) })
	}
}

func runRound(side stock, shop string, callers int, seconds float64) {
	var hasEnded atomic.Bool
	var running sync.WaitGroup
	tallies, began := make([]tally, callers), time.Now()
	time.AfterFunc(time.Duration(seconds*float64(time.Second)), func() { hasEnded.Store(true) })
	for nth := range tallies {
		running.Go(func() {
			for !hasEnded.Load() {
				tallies[nth].buy(side, shop)
			}
		})
	}
	running.Wait()
	elapsed, all := time.Since(began), tally{}
	for _, own := range tallies {
		all = tally{all.checkouts + own.checkouts, all.sold + own.sold, append(all.times, own.times...)}
	}
	slices.Sort(all.times)
	ms := func(percent int) float64 {
		if len(all.times) == 0 {
			return 0
		}
		return all.times[len(all.times)*percent/100].Seconds() * 1000
	}
	fmt.Println(all.checkouts, all.sold, 0, elapsed.Seconds(), ms(50), ms(99))
}

func main() {
	shop, library, url := os.Args[1], os.Args[2], os.Args[3]
	var side stock
	if library == "sluice" {
		side = withSluice{must(sluice.NewShop(url, nil))}
	} else {
		side = newBatchedValkey(url)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var form string
		var callers int
		var seconds float64
		must(fmt.Sscan(lines.Text(), &form, &callers, &seconds))
		runRound(side, shop, callers, seconds)
	}
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}
