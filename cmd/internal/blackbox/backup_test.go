package blackbox

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// database returns a client of one of the node's databases.
func (s *server) database(db int) *redis.Client {
	o := s.options()
	o.DB = db
	client := redis.NewClient(o)
	s.t.Cleanup(func() { client.Close() })
	return client
}

func wantFailure(t *testing.T, what string, o outcome, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if o.code != 1 || !strings.Contains(o.stderr, text) {
			t.Errorf("%s: want exit code 1 and %q, got %v", what, text, o)
		}
	}
}
