package main

import (
	"context"
	"encoding/json/v2"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	flightsMax = 4
	callsMax   = 256
	holdTime   = 15 * time.Minute
	syncWaitMs = 10_000
)

// batchedValkey is the Valkey that an expert would run: one call of batch.lua for all buyers who
// wait. It follows the rule of Sluice's package, and answers when the server and a replica have synced.
type batchedValkey struct {
	client   *redis.Client
	digest   string
	queue    chan valkeyCall
	boarding sync.Mutex
}

type valkeyCall struct {
	texts  [4]string
	answer chan byte
}

var answers = sync.Pool{New: func() any { return make(chan byte, 1) }}

func newBatchedValkey(url string) *batchedValkey {
	options := must(redis.ParseURL(url))
	options.ReadTimeout = time.Minute
	client := redis.NewClient(options)
	script := must(os.ReadFile(filepath.Join(filepath.Dir(must(os.Executable())), "batch.lua")))
	digest := must(client.ScriptLoad(context.Background(), string(script)).Result())
	valkey := &batchedValkey{client: client, digest: digest, queue: make(chan valkeyCall, 1<<16)}
	for range flightsMax {
		go func() {
			for {
				valkey.fly(valkey.board())
			}
		}()
	}
	return valkey
}

// board lets the callers that are ready to run come first, as long as they add to the batch.
func (v *batchedValkey) board() []valkeyCall {
	v.boarding.Lock()
	defer v.boarding.Unlock()
	calls := append(make([]valkeyCall, 0, callsMax), <-v.queue)
	for waiting := -1; waiting != len(v.queue) && len(v.queue) < callsMax; runtime.Gosched() {
		waiting = len(v.queue)
	}
	for len(v.queue) > 0 && len(calls) < callsMax {
		calls = append(calls, <-v.queue)
	}
	return calls
}

func (v *batchedValkey) fly(calls []valkeyCall) {
	ctx, texts := context.Background(), make([]string, 0, 4*len(calls))
	for _, call := range calls {
		texts = append(texts, call.texts[:]...)
	}
	pipeline := v.client.Pipeline()
	letters := pipeline.EvalSha(ctx, v.digest, nil, time.Now().Add(holdTime).UnixMilli(), 1, must(json.Marshal(texts)))
	// batched.mjs says why WAIT comes first.
	pipeline.Do(ctx, "WAIT", 1, syncWaitMs)
	waited := pipeline.Do(ctx, "WAITAOF", 1, 1, syncWaitMs)
	must(pipeline.Exec(ctx))
	if synced := must(waited.Int64Slice()); synced[0] == 0 || synced[1] == 0 {
		log.Fatalf("too few servers have synced: %v", synced)
	}
	for nth, letter := range []byte(must(letters.Text())) {
		calls[nth].answer <- letter
	}
}

func (v *batchedValkey) call(texts [4]string) byte {
	answer := answers.Get().(chan byte)
	defer answers.Put(answer)
	v.queue <- valkeyCall{texts, answer}
	return <-answer
}

func (v *batchedValkey) hold(cart, user, product string) string {
	letter := v.call([4]string{"h", cart, user, product})
	if letter == 'y' {
		return cart
	}
	if letter != 'o' {
		log.Fatalf("refused: %c", letter)
	}
	return ""
}

func (v *batchedValkey) settle(cart, payment string) {
	if letter := v.call([4]string{"s", cart, payment, ""}); letter != 'y' {
		log.Fatalf("not sold: %c", letter)
	}
}
