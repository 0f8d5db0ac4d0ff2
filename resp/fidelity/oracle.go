package fidelity

import (
	"fmt"

	"github.com/dynaring/dynaring/storage/testenv"
)

// Release names a server to compare with. The zero value is Redis 7.0.
type Release struct {
	Product string // "redis" or "valkey"
	Major   int
}

// The releases whose newer commands are compared.
var (
	Redis8  = Release{"redis", 8}
	Valkey9 = Release{"valkey", 9}
)

// parseRelease reads a product and a major version, such as "redis 8".
func parseRelease(text string) (Release, error) {
	for _, r := range []Release{Redis8, Valkey9} {
		if text == r.String() {
			return r, nil
		}
	}
	return Release{}, fmt.Errorf("unknown server %q: name %q or %q", text, Redis8, Valkey9)
}

func (r Release) String() string {
	if r == (Release{}) {
		return "redis"
	}
	return fmt.Sprint(r.Product, " ", r.Major)
}

// Program returns the release's server.
func (r Release) Program() testenv.Program {
	switch r {
	case Redis8:
		return testenv.Redis8
	case Valkey9:
		return testenv.Valkey9
	}
	return testenv.Redis7
}
