// Buys one pair of SNK-AIR-42 for Ada with redigo. See docs/start/from-redis.md.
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

func mayRetry(err error) bool {
	var reply redis.Error
	if !errors.As(err, &reply) {
		return true
	}
	code, _, _ := strings.Cut(string(reply), " ")
	return code == "UNAVAILABLE" || code == "OUTCOME_UNKNOWN"
}

// fields reads a reply, which has the status, and then the name and the value of each field.
func fields(reply []string) map[string]string {
	named := map[string]string{"status": reply[0]}
	for at := 1; at+1 < len(reply); at += 2 {
		named[reply[at]] = reply[at+1]
	}
	return named
}

// call sends a command until it has an outcome, and returns the fields of the reply with its
// status. A repeated hold or settle has no further effect.
func call(command string, arguments ...any) (map[string]string, error) {
	for attempt := 1; ; attempt++ {
		connection := pool.Get()
		reply, err := redis.Strings(connection.Do(command, arguments...))
		connection.Close()
		if err == nil {
			return fields(reply), nil
		}
		if attempt == attempts || !mayRetry(err) {
			return nil, err
		}
		time.Sleep(time.Duration(attempt) * 100 * time.Millisecond)
	}
}

func buy(product, user string) error {
	cart := rand.Text()
	hold, err := call("SLUICE.CART", cart, "HOLD", user, "ITEM", product, 1, "TAG", 0)
	if err != nil {
		return err
	}
	switch hold["status"] {
	case "reserved":
	case "insufficient", "sold_out":
		return errors.New("no unit is free")
	default:
		return errors.New("refused: " + hold["status"])
	}

	// Ada pays here, with the reference as the idempotency key. Your provider names the payment.
	payment := "pay-" + cart
	settlement, err := call("SLUICE.PAYMENT", hold["reference"], "SETTLE", payment)
	if err != nil {
		return err
	}
	switch settlement["status"] {
	case "sold":
		fmt.Println("bought the cart", cart)
		return nil
	case "refund":
		return errors.New("refund the payment " + payment)
	default:
		return fmt.Errorf("staff must decide about %s: %s", payment, settlement["status"])
	}
}

func main() {
	if err := buy("SNK-AIR-42", "ada"); err != nil {
		log.Fatal(err)
	}
}
