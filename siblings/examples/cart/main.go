package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

var errUsage = errors.New(`usage:
  cart put CUSTOMER ITEM QUANTITY
  cart remove CUSTOMER ITEM
  cart show CUSTOMER
  cart supply ITEM TOTAL
  cart checkout CUSTOMER ORDER ITEM=QUANTITY [ITEM=QUANTITY ...]`)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errUsage
	}
	options, err := redis.ParseURL(cmp.Or(os.Getenv("REDIS_URL"), "redis://127.0.0.1:7001"))
	if err != nil {
		return err
	}
	client := redis.NewClient(options)
	defer client.Close()
	shop := NewShop(client)

	switch command, args := args[0], args[1:]; {
	case command == "put" && len(args) == 3:
		quantity, err := parseUnits(args[2])
		if err != nil {
			return err
		}
		return shop.Put(ctx, args[0], args[1], quantity)
	case command == "remove" && len(args) == 2:
		return shop.Put(ctx, args[0], args[1], 0)
	case command == "show" && len(args) == 1:
		return show(ctx, shop, args[0])
	case command == "supply" && len(args) == 2:
		total, err := parseUnits(args[1])
		if err != nil {
			return err
		}
		if err := requireStrictStock(ctx, client); err != nil {
			return err
		}
		return shop.Supply(ctx, args[0], total)
	case command == "checkout" && len(args) >= 3:
		if err := requireStrictStock(ctx, client); err != nil {
			return err
		}
		return checkout(ctx, shop, args[0], args[1], args[2:])
	}
	return errUsage
}

func show(ctx context.Context, shop *Shop, customer string) error {
	items, err := shop.Items(ctx, customer)
	if err != nil {
		return err
	}
	for _, item := range slices.Sorted(maps.Keys(items)) {
		fmt.Printf("%s=%d\n", item, items[item])
	}
	return nil
}

// checkout takes the items as show prints them, so that a repeat orders the same, whatever has become of the cart.
func checkout(ctx context.Context, shop *Shop, customer, order string, lines []string) error {
	items := map[string]int{}
	for _, line := range lines {
		item, quantity, _ := strings.Cut(line, "=")
		units, err := parseUnits(quantity)
		if err != nil {
			return fmt.Errorf("%s: %w", item, err)
		}
		items[item] += units
	}
	if err := shop.Checkout(ctx, customer, order, items); err != nil {
		return err
	}
	fmt.Println(order, "is confirmed")
	return nil
}

func parseUnits(text string) (int, error) {
	units, err := strconv.Atoi(text)
	if err != nil || units < 1 || units > maxUnits {
		return 0, fmt.Errorf("the number of units must be from 1 to %d", maxUnits)
	}
	return units, nil
}

// requireStrictStock keeps the shop from stocking and selling on a cluster that would sell twice in a partition.
func requireStrictStock(ctx context.Context, client *redis.Client) error {
	config, err := client.ConfigGet(ctx, "strict-prefixes").Result()
	if err != nil {
		return err
	}
	if !slices.Contains(strings.Fields(config["strict-prefixes"]), stockPrefix) {
		return fmt.Errorf("add %s to the cluster's strict-prefixes first", stockPrefix)
	}
	return nil
}
