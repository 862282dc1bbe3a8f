// Sends commands through Sentinel with go-redis.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

func call(ctx context.Context, client *redis.Client, words ...any) (string, error) {
	reply, err := client.Do(ctx, words...).StringSlice()
	if err != nil {
		return "", err
	}
	return strings.Join(reply, " "), nil
}

func send(client *redis.Client, line string) (string, error) {
	if key, isRead := strings.CutPrefix(line, "GET "); isRead {
		return client.Get(context.Background(), key).Result()
	}
	var words []any
	for _, word := range strings.Fields(line) {
		words = append(words, word)
	}
	return call(context.Background(), client, words...)
}

// dial gives up long before DialTimeout, which also covers the search for the master. If that
// time ends first, go-redis keeps its frozen Sentinel, and asks it again.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: time.Second}
	trust := os.Getenv("SLUICE_TRUST")
	if trust == "" {
		return dialer.DialContext(ctx, network, address)
	}
	authority, err := os.ReadFile(trust)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	return (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext(ctx, network, address)
}

func main() {
	token := os.Getenv("SLUICE_TOKEN")
	options := redis.FailoverOptions{
		MasterName:       "mymaster",
		SentinelAddrs:    os.Args[1:],
		Password:         token,
		SentinelPassword: token,
		Dialer:           dial,
		DialerRetries:    1,
		DialTimeout:      15 * time.Second,
		ReadTimeout:      3 * time.Second,
		MaxRetries:       -1,
	}
	client := redis.NewFailoverClient(&options)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		reply, err := send(client, input.Text())
		if err != nil {
			reply = strings.ReplaceAll(err.Error(), "\n", " ")
		}
		fmt.Println(reply)
	}
}
