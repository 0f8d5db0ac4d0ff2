package siblings_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/siblings"
)

// union merges sets that only grow.
func union(sets [][]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(sets...))))
}

// A tag survives whatever other clients add at the same time, even beyond a network partition.
func Example() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:7001"})
	defer client.Close()
	tags := siblings.Store[[]string]{Client: client, Resolve: union, TTL: 24 * time.Hour, WriteUnread: true}

	_, err := tags.Update(ctx, "tags:7", func(tags *[]string) error {
		*tags = union([][]string{*tags, {"sunset"}})
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	all, err := tags.Get(ctx, "tags:7")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(all)
}

// At most ten guests get a confirmation, if seats: is a strict prefix. The change is idempotent, so it
// can be repeated after an uncertain write. It checks the limit even if it finds the guest, who may be
// there only through such a write.
func ExampleStore_UpdateExclusive() {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:10001"}})
	defer client.Close()
	seats := siblings.Store[[]string]{Client: client, Resolve: union}

	errFull := errors.New("no seat is left")
	_, err := seats.UpdateExclusive(context.Background(), "seats:dinner", func(guests *[]string) error {
		if *guests = union([][]string{*guests, {"ann"}}); len(*guests) > 10 {
			return errFull
		}
		return nil
	})
	switch {
	case err == nil:
		fmt.Println("confirmed")
	case errors.Is(err, siblings.ErrUncertain):
		fmt.Println("please ask again")
	default:
		fmt.Println("not confirmed:", err)
	}
}

// A session is deleted only if nobody has used it for an hour, also not since the read.
func Example_conditionalDeletion() {
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: []string{"127.0.0.1:18001"}})
	defer client.Close()
	latest := func(times []time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
	lastUse := siblings.Store[time.Time]{Client: client, Resolve: latest}

	errInUse := errors.New("the session is in use")
	_, err := lastUse.UpdateExclusive(context.Background(), "session:7", func(used *time.Time) error {
		if time.Since(*used) < time.Hour {
			return errInUse
		}
		return siblings.DeleteKey
	})
	if err != nil {
		log.Print(err)
	}
}
