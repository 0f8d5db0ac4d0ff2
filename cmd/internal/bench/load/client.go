package load

import (
	"time"

	"github.com/redis/go-redis/v9"
)

// NodeClient returns a client of one node that never retries.
func NodeClient(addr string) redis.UniversalClient {
	return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, Protocol: 2})
}

// PatientClient returns a client of one node, for requests that may take long.
func PatientClient(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, Protocol: 2, ReadTimeout: time.Minute})
}
