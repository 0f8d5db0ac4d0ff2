package sim

import (
	"slices"
	"testing"
)

// Scripts on one key conflict if they are interleaved. Only their first batch is aborted for that.
func TestConflictingScriptsAreRemembered(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		const batches, scripts = 10, 5
		script := []string{"EVAL", "redis.call('XADD', KEYS[1], '*', 'f', redis.call('XLEN', KEYS[1])) return redis.call('XLEN', KEYS[1])", "1", "log"}
		for i, node := range s.Names() {
			client := s.client(node)
			for batch := range batches {
				replies, err := client.Pipeline(slices.Repeat([][]string{script}, scripts)...)
				succeed(t, err)
				for n, reply := range replies {
					if want := int64((i*batches+batch)*scripts + n + 1); reply != want {
						t.Fatalf("script %d has answered %v", want, reply)
					}
				}
			}
			runs, err := infoNumber(client, "dynaring_transaction_runs")
			if succeed(t, err); runs < batches*scripts || runs > (batches+3)*scripts {
				t.Errorf("%s has run %d scripts %d times", node, batches*scripts, runs)
			}
		}
	})
}
