// Sends commands through Sentinel with go-redis.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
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
	return reply[0], nil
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

func main() {
	token := os.Getenv("SLUICE_TOKEN")
	options := redis.FailoverOptions{
		MasterName:       "mymaster",
		SentinelAddrs:    os.Args[1:],
		Password:         token,
		SentinelPassword: token,
		DialTimeout:      time.Second,
		ReadTimeout:      3 * time.Second,
	}
	if authority, err := os.ReadFile(os.Getenv("SLUICE_TRUST")); err == nil {
		options.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		options.TLSConfig.RootCAs.AppendCertsFromPEM(authority)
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
