package node

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/resp/fidelity"
)

// Over max-data under noeviction, a node answers as Redis does over maxmemory.
func TestOOMLikeRedis(t *testing.T) {
	t.Parallel()
	const lines = `SET a b
MSET a b c d
HSET h f v
INCR n
GET kept
EXPIRE kept 1000
RENAME queue renamed
DEL renamed
MULTI
SET a b
EXEC
EVAL "return redis.call('set','a','b')" 0
EVAL "return redis.pcall('set',KEYS[1],'b')" 1 a
EVAL "return redis.call('get','kept')" 0
EVAL "redis.call('del','a') return redis.call('set','a','b')" 0
EVAL "#!lua\nreturn 1" 0
EVAL "#!lua flags=allow-oom\nreturn redis.call('set','a','c')" 0
EVAL "#!lua flags=no-writes\nreturn redis.call('get','a')" 0
FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 1 end)"
CONFIG SET %s 0
SET a b`
	talk := func(dial fidelity.Dial, parameter string) [][]byte {
		ask(t, dial, "MSET kept v queue v")
		ask(t, dial, "CONFIG SET "+parameter+" 1")
		for deadline := time.Now().Add(time.Minute); !refusesWrites(dial); { // a node first counts its expired keys
			if time.Now().After(deadline) {
				t.Fatal("no write is refused")
			}
		}
		scripts, err := fidelity.Parse("test", fmt.Sprintf(lines, parameter))
		if err != nil {
			t.Fatal(err)
		}
		replies, err := fidelity.Talk(dial, &scripts[0], 2)
		if err != nil {
			t.Fatal(err)
		}
		return replies
	}
	_, dial := runServing(t)
	want, got := talk(startRedis(t), "maxmemory"), talk(dial, "max-data")
	for i, line := range strings.Split(lines, "\n") {
		if !bytes.Equal(got[i], want[i]) {
			t.Errorf("%s: %q, in Redis %q", line, got[i], want[i])
		}
	}
}

func refusesWrites(dial fidelity.Dial) bool {
	replies, err := fidelity.Talk(dial, scriptOf("SET kept v"), 2)
	return err == nil && bytes.HasPrefix(replies[0], []byte("-OOM"))
}

func TestMaxDataTakesSizes(t *testing.T) {
	t.Parallel()
	_, dial := runServing(t)
	for _, c := range [][2]string{
		{"5", "5"}, {"2k", "2000"}, {"2KB", "2048"}, {"3m", "3000000"}, {"3MiB", "3145728"}, {"1tb", "1099511627776"}, {"7b", "7"},
		{`""`, "7"}, {"gb", "7"}, {"-1", "7"}, {"1.5gb", "7"}, {"80%", "7"}, {"99999999999gb", "7"}, // refused
		{"9 hz x", "7"}, {"9 evict-databases x", "7"},
	} {
		ask(t, dial, "CONFIG SET max-data "+c[0])
		reply := ask(t, dial, "CONFIG GET max-data")
		if got := string(reply.List()[1].Bytes()); got != c[1] {
			t.Errorf("after %s it is %s", c[0], got)
		}
	}
}
