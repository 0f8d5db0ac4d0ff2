package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/rueidis"
)

func main() {
	ctx := context.Background()
	r, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{"127.0.0.1:10001"}})
	if err != nil {
		panic(err)
	}
	do := func(command string, args ...string) rueidis.RedisResult {
		return r.Do(ctx, r.B().Arbitrary(command).Keys("rueidis").Args(args...).Build())
	}
	do("DPUT", "milk")
	do("DPUT", "bread")
	reply, _ := do("DGET").ToArray()
	seen, _ := reply[0].ToString()
	siblings, _ := reply[1].AsStrSlice()
	do("DPUT", "bread,milk", "CONTEXT", seen)
	var cart rueidis.RedisResult
	for !cart.IsCacheHit() {
		cart = r.DoCache(ctx, r.B().Get().Key("rueidis").Cache(), time.Minute)
	}
	value, _ := cart.ToString()
	fmt.Println(len(siblings), value)
}
