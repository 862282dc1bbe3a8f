// Uses the features of redigo that shops use. `../thorough/features.rs` checks the output.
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
	cart := os.Getenv("CART")
	client := must(redis.Dial("tcp", "127.0.0.1:"+os.Getenv("PORT"),
		redis.DialUsername(os.Getenv("ACCOUNT")), redis.DialPassword(os.Getenv("TOKEN")),
		redis.DialClientName("checkout")))
	fmt.Println("name:", must(redis.String(client.Do("CLIENT", "GETNAME"))))
	fmt.Println("select:", must(redis.String(client.Do("SELECT", 0))))
	client.Send("SLUICE.CART", cart, "HOLD", "ada", "ITEM", "SNK-AIR-42", "1")
	client.Send("SLUICE.CART", cart, "SHOW")
	client.Flush()
	held := must(redis.Strings(client.Receive()))
	shown := must(redis.Strings(client.Receive()))
	fmt.Println("pipeline:", held[0], shown[0])
	_, err := client.Do("DECR", "stock")
	fmt.Println("decr:", err)
	client.Send("MULTI")
	client.Send("SLUICE.CART", os.Getenv("MULTI_CART"), "HOLD", "bob", "ITEM", "SNK-AIR-42", "1")
	_, err = client.Do("EXEC")
	fmt.Println("multi:", err)
	fmt.Println("json:", must(redis.String(client.Do("SLUICE.CART", cart, "SHOW", "JSON"))))
}
