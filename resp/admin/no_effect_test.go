package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/topology"
)

// harmless lists all that commands accept without effect, and why nobody can be harmed. Anything else
// has to work, or be refused.
var harmless = map[string]string{
	"asking":         "no slot is ever half migrated, so no ASK is sent",
	"bgsave":         "SCHEDULE only waits for the rewrite of an append-only file, and there is none",
	"debug":          "SET-ACTIVE-EXPIRE, PAUSE-CRON and CHANGE-REPL-ID serve Redis's own tests",
	"eval":           "a script's writes are replicated and logged, whatever redis.set_repl says",
	"evalsha":        "as EVAL",
	"fcall":          "as EVAL",
	"flushall":       "ASYNC only makes the reply come sooner",
	"flushdb":        "as FLUSHALL",
	"function|flush": "as FLUSHALL",
	"lolwut":         "VERSION chooses a picture",
	"memory|usage":   "SAMPLES makes the count less exact",
	"restore":        "IDLETIME and FREQ rank the key for eviction, and nothing is evicted without max-data",
	"script|flush":   "as FLUSHALL",
	"shutdown":       "NOSAVE and NOW skip work that a stop does not need",
	"wait":           "the reply is true, and would not grow during the timeout",
	"waitaof":        "as WAIT",
}

// The command table and the list agree, so that nothing is ignored without a reason.
func TestOnlyHarmlessOptionsAreIgnored(t *testing.T) {
	t.Parallel()
	var declared []string
	for row := range serve(t, topology.PlainView, Options{}).server.Table.All() {
		switch ignores := strings.Contains(row.Differs, "no effect"); {
		case ignores && harmless[row.Name] == "":
			t.Errorf("%s: %s. Make that work, refuse it, or say here why it harms nobody", row.Name, row.Differs)
		case ignores:
			declared = append(declared, row.Name)
		}
	}
	for name := range harmless {
		if !slices.Contains(declared, name) {
			t.Errorf("the row of %s does not say what has no effect", name)
		}
	}
}

// A success of these commands would promise a file, a role or a dry run that does not exist.
func TestPromisesThatCannotBeKeptAreRefused(t *testing.T) {
	t.Parallel()
	s := serve(t, topology.PlainView, Options{Process: Process{Stop: func() { t.Error("the node stops") }}})
	for _, line := range []string{
		"SAVE", "BGSAVE", "BGREWRITEAOF", "SHUTDOWN SAVE", "SHUTDOWN ABORT", "DEBUG RELOAD", "DEBUG LOADAOF", "CONFIG REWRITE",
		"REPLICAOF host 6379", "SLAVEOF NO ONE", "FAILOVER", "PSYNC ? -1", "REPLCONF listening-port 6380",
		"CLUSTER SAVECONFIG", "CLUSTER FAILOVER", "CLUSTER FORGET id", "CLUSTER RESET",
		"SCRIPT DEBUG YES", "SWAPDB 0 1", "MODULE LOAD path",
	} {
		if got := s.say(line); !strings.HasPrefix(got, "-ERR") {
			t.Errorf("%s: %q", line, got)
		}
	}
}
