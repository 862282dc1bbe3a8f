package main

import (
	"context"
	"fmt"
	"log"
	"os"

	sluice "sluice.example/sluice.git/client/go"
)

func main() {
	ctx, cart := context.Background(), os.Getenv("CART")
	shop := must(sluice.NewShop(os.Getenv("SLUICE_NODES"), nil))
	hold := must(shop.Hold(ctx, cart, "ada", []sluice.Item{{Product: "SNK-AIR-42", Quantity: 1}}, nil))
	held, isHeld := hold.(sluice.Held)
	if !isHeld {
		fmt.Println(hold.Message())
		return
	}
	// Ada pays here, with the reference as the idempotency key.
	switch result := must(shop.Settle(ctx, held.Reference, "payment-of-"+cart, nil)).(type) {
	case sluice.Sold:
		fmt.Println("sold", result.Order)
	default:
		fmt.Println(result.Message())
	}
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}
