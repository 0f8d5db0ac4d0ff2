package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	ctx := context.Background()
	r := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{"127.0.0.1:10001", "127.0.0.1:10002"},
		// Reload the slot table often, to notice a dead node.
		ClusterStateReloadInterval: time.Second, MinRetryBackoff: 500 * time.Millisecond,
		// Give up soon on a node that is frozen, or drops packets.
		ReadTimeout: time.Second, DialTimeout: 500 * time.Millisecond, DialerRetries: 1,
	})
	r.Do(ctx, "DPUT", "go", "milk")
	r.Do(ctx, "DPUT", "go", "bread")
	reply, _ := r.Do(ctx, "DGET", "go").Slice()
	r.Do(ctx, "DPUT", "go", "bread,milk", "CONTEXT", reply[0])
	fmt.Println(len(reply[1].([]any)), r.Get(ctx, "go").Val())
}
