// Uses the features of redigo that shops use. `../features.rs` checks the output.
package main

import (
	"fmt"
	"os"

	"github.com/gomodule/redigo/redis"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	id := os.Getenv("ID")
	client := must(redis.Dial("tcp", "127.0.0.1:"+os.Getenv("PORT"),
		redis.DialUsername(os.Getenv("ACCOUNT")), redis.DialPassword(os.Getenv("TOKEN")),
		redis.DialClientName("checkout")))
	fmt.Println("name:", must(redis.String(client.Do("CLIENT", "GETNAME"))))
	fmt.Println("select:", must(redis.String(client.Do("SELECT", 0))))
	client.Send("SLUICE.RESERVE", 42, id, 7, 1)
	client.Send("SLUICE.CONFIRM", 42, id)
	client.Flush()
	reserved := must(redis.Strings(client.Receive()))
	confirmed := must(redis.Strings(client.Receive()))
	fmt.Println("pipeline:", reserved[0], confirmed[0])
	_, err := client.Do("DECR", "stock")
	fmt.Println("decr:", err)
	client.Send("MULTI")
	client.Send("SLUICE.RESERVE", 42, os.Getenv("MULTI_ID"), 8, 1)
	_, err = client.Do("EXEC")
	fmt.Println("multi:", err)
	fmt.Println("json:", must(redis.String(client.Do("SLUICE.SHOW", 42, id, "JSON"))))
}
