package lua

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/storage/testenv"
)

var (
	programs  = flag.Uint64("programs", 300, "how many random programs are compared with redis-server")
	firstSeed = flag.Uint64("seed", 0, "the seed of the first random program")
	saveTo    = flag.String("save", "", "a file for the last program that differs")
)

// startRedis starts a redis-server for a test, and returns its socket.
func startRedis(t *testing.T) string {
	return fidelity.Start(t, testenv.Redis7, fidelity.Needs{})
}

// reference compares the engine with a redis-server.
type reference struct {
	t      *testing.T
	engine *Engine
	redis  *backing
	count  int
}

func newReference(t *testing.T) *reference {
	redis := &backing{conns: map[int]*peer{}, socket: startRedis(t)}
	t.Cleanup(redis.close)
	return &reference{t: t, engine: newEngine(DefaultMemory), redis: redis}
}

// check runs a script on both sides, and returns Redis's reply.
func (r *reference) check(seed uint64, text string) []byte {
	if r.count++; r.count%500 == 0 {
		r.redis.Do(2, command("SCRIPT", "FLUSH"))
		r.engine.Flush()
	}
	want := r.redis.Do(2, command("EVAL", text, "0"))
	var got []byte
	s, err := r.engine.Compile(r.t.Context(), text)
	if err == nil {
		got, err = r.engine.Run(r.t.Context(), s, nil, nil, 2, echo{})
	}
	if err != nil {
		got = fmt.Appendf(nil, "-%s\r\n", err)
	}
	if bytes.Equal(got, want) {
		return want
	}
	reply := want
	if got[0] == '*' && want[0] == '*' { // the lengths would hide the first difference
		got, want = bytes.Join(words(got), []byte(" | ")), bytes.Join(words(want), []byte(" | "))
	}
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	from := max(same-80, 0)
	r.t.Errorf("-seed %d -programs 1 differs at byte %d:\n redis: %.200q\n ours:  %.200q", seed, same, want[from:], got[from:])
	if *saveTo != "" {
		if err := os.WriteFile(*saveTo, []byte(text), 0o600); err != nil {
			r.t.Error(err)
		}
	}
	return reply
}

// TestRandomPrograms: random valid programs log the same values and errors as in Redis.
func TestRandomPrograms(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	r := newReference(t)
	logged := 0
	for seed := *firstSeed; seed < *firstSeed+*programs; seed++ {
		reply := r.check(seed, randomProgram(seed))
		if reply[0] != '*' {
			t.Errorf("-seed %d is not a valid program: %.200q", seed, reply)
			continue
		}
		logged += len(words(reply))
	}
	if each := logged / int(*programs); *programs >= 100 && each < 30 {
		t.Errorf("a program logs only %d values: most end early", each)
	}
}

// TestDamagedPrograms: a program with a piece cut out or put in is refused with Redis's words, or by neither.
func TestDamagedPrograms(t *testing.T) {
	t.Parallel()
	r := newReference(t)
	pieces := strings.Fields(`end ( ) { } [ ] [[ ]] [= --[[ -- ' " \ \300 = == ~ . .. ... , ; : 1x 1e 1..2 0x local function for in do until break return` + " \x01")
	for seed := *firstSeed; seed < *firstSeed+*programs; seed++ {
		text := strings.TrimPrefix(randomProgram(seed), prelude)
		random := rand.New(rand.NewPCG(seed, 1))
		at := random.IntN(len(text) - 4)
		text = text[:at] + pieces[random.IntN(len(pieces))] + text[at+random.IntN(4):]
		r.check(seed, "do return 1 end "+text) // what still compiles must not run
	}
}
