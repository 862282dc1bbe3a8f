// Buys one unit of product 42 for user 7 with redigo. See docs/start/from-redis.md.
package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
)

const attempts = 5

var pool = &redis.Pool{MaxIdle: 8, Dial: dial}

func dial() (redis.Conn, error) {
	url := os.Getenv("SLUICE_REDIS_URL")
	if url == "" {
		url = "redis://127.0.0.1:7379"
	}
	password := redis.DialPassword(os.Getenv("SLUICE_TOKEN"))
	return redis.DialURL(url, password, redis.DialReadTimeout(5*time.Second))
}

// newID returns a UUIDv7: the time in milliseconds, and then random bits.
func newID() string {
	random := make([]byte, 10)
	if _, err := rand.Read(random); err != nil {
		panic(err)
	}
	random[0] = 0x70 | random[0]&0x0f
	random[2] = 0x80 | random[2]&0x3f
	return fmt.Sprintf("%012x%x", time.Now().UnixMilli(), random)
}

func mayRetry(err error) bool {
	var reply redis.Error
	if !errors.As(err, &reply) {
		return true
	}
	code, _, _ := strings.Cut(string(reply), " ")
	return code == "UNAVAILABLE" || code == "OUTCOME_UNKNOWN"
}

// call sends a command until it has an outcome, and returns the status. Each attempt has the same
// id, so the command takes effect only once.
func call(command string, arguments ...any) (string, error) {
	for attempt := 1; ; attempt++ {
		connection := pool.Get()
		reply, err := redis.Strings(connection.Do(command, arguments...))
		connection.Close()
		if err == nil {
			return reply[0], nil
		}
		if attempt == attempts || !mayRetry(err) {
			return "", err
		}
		time.Sleep(time.Duration(attempt) * 100 * time.Millisecond)
	}
}

func buy(product, user uint64) error {
	id := newID()
	status, err := call("SLUICE.RESERVE", product, id, user, 1)
	if err != nil {
		return err
	}
	switch status {
	case "reserved":
	case "insufficient", "sold_out":
		return errors.New("no unit is free")
	default:
		return errors.New("refused: " + status)
	}

	// The user pays here. If the payment fails, send SLUICE.CANCEL instead.
	status, err = call("SLUICE.CONFIRM", product, id)
	if err != nil {
		return err
	}
	if status != "confirmed" {
		return errors.New("refund the payment: " + status)
	}
	fmt.Println("bought with the id", id)
	return nil
}

func main() {
	if err := buy(42, 7); err != nil {
		log.Fatal(err)
	}
}
