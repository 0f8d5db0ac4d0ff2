package main

import (
	"fmt"

	"github.com/gomodule/redigo/redis"
)

func main() {
	r, err := redis.Dial("tcp", "127.0.0.1:7001")
	if err != nil {
		panic(err)
	}
	r.Do("DPUT", "redigo", "milk")
	r.Do("DPUT", "redigo", "bread")
	reply, _ := redis.Values(r.Do("DGET", "redigo"))
	r.Do("DPUT", "redigo", "bread,milk", "CONTEXT", reply[0])
	value, _ := redis.String(r.Do("GET", "redigo"))
	fmt.Println(len(reply[1].([]any)), value)
}
