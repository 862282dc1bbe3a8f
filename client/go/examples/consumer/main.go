package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	sluice "sluice.example/sluice.git/client/go"
)

func handle(event sluice.Event) error {
	switch event := event.(type) {
	case sluice.ItemSold:
		fmt.Println("sold", event.Order)
	case sluice.CustomerForgotten:
		fmt.Println("erase", event.User)
	}
	return nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	shop, err := sluice.NewShop(os.Getenv("SLUICE_NODES"), nil)
	if err == nil {
		err = shop.Consume(ctx, "orders", handle, nil)
	}
	if err != nil {
		log.Fatal(err)
	}
}
