package coordinator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/txn"
)

// Many small writes fit if their memory is twenty times their bytes, which programs have come to rely on. Three times as
// many are refused.
func TestSmallWritesFitRequestMemory(t *testing.T) {
	t.Parallel()
	const limit, atOnce = 3 << 20, 100
	commands := func(n int, starts ...string) (lines []string) {
		for from := 0; from < n; from += atOnce {
			var numbers strings.Builder
			for i := range atOnce {
				fmt.Fprint(&numbers, " ", 10_000+from+i)
			}
			for _, start := range starts {
				lines = append(lines, start+numbers.String())
			}
		}
		return lines
	}
	bubbleWithMemory(t, 1, limit, func(r *rig) {
		multi, n := r.transactions(), r.nodes["n1"]
		script := func(lines []string) error {
			_, err := r.scriptWith(n, txn.Options{}, func(call caller) error {
				for _, line := range lines {
					call("%s", line)
				}
				return nil
			})
			return err
		}
		if err := multi(n, commands(5000, "SADD set")...)[0].Failed(); err != nil {
			t.Errorf("a MULTI that adds: %v", err)
		}
		if err := script(commands(3500, "SREM set", "RPUSH list")); err != nil {
			t.Errorf("a script that moves: %v", err)
		}
		if set, list := r.ask(n, "SCARD set"), r.ask(n, "LLEN list"); set != "1500" || list != "3500" {
			t.Errorf("the set has %s elements, and the list %s", set, list)
		}
		var sets []string
		for i := range 2500 {
			sets = append(sets, fmt.Sprintf("SET {k}%d 1", i))
		}
		if err := script(sets); err != nil {
			t.Errorf("a script with many keys: %v", err)
		}
		if err := script(commands(15_000, "SADD more")); err == nil || !strings.Contains(err.Error(), "--request-memory") {
			t.Errorf("a script that adds too much: %v", err)
		}
	})
}
