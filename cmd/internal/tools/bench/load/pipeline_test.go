package load

import (
	"bufio"
	"errors"
	"regexp"
	"strings"
	"testing"
)

func TestPipelineIsWhatServersRead(t *testing.T) {
	t.Parallel()
	next := 41
	count := func() int { next++; return next }
	p := newPipeline(Load{Request: Incr, Pipeline: 2}, "WAIT 1 0")
	p.choose(count)
	want := "*2\r\n$4\r\nINCR\r\n$12\r\ncount:000042\r\n*2\r\n$4\r\nINCR\r\n$12\r\ncount:000043\r\n" +
		"*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"
	if string(p.bytes) != want || len(p.commands) != 3 {
		t.Errorf("%q, %d replies", p.bytes, len(p.commands))
	}

	p = newPipeline(Set.Singly(), "")
	for range 2 { // the second one is written over the first
		p.choose(count)
	}
	begin, end := "*3\r\n$3\r\nSET\r\n$12\r\nvalue:000045\r\n$100\r\n", "\r\n"
	if s := string(p.bytes); !strings.HasPrefix(s, begin) || !strings.HasSuffix(s, end) || len(s) != len(begin)+ValueSize+len(end) {
		t.Errorf("%q", s)
	}

	if p := newPipeline(Get.Singly(), "WAIT 1 0"); len(p.commands) != 1 {
		t.Errorf("a read waits for replicas: %q", p.bytes)
	}
}

// Commands may have more keys than values, or fewer.
func TestEveryRequestCanBeSent(t *testing.T) {
	t.Parallel()
	for _, r := range Common {
		newPipeline(r.Pipelined(), "").choose(func() int { return 1 })
	}
}

func TestSignsOfARequest(t *testing.T) {
	t.Parallel()
	p := newPipeline(Request{Words: "ZADD {k#}&:a %%.% m& a@b # &", Numbers: 10}.Singly(), "")
	next := 0
	for range 100 {
		next = 0
		p.choose(func() int { next++; return next })
		want := `^\*7 \$4 ZADD \$17 \{k000001\}000001:a \$4 [1-9]\d\.[1-9] \$7 m000001 \$3 a@b \$6 000002 \$6 000002 $`
		if got := strings.ReplaceAll(string(p.bytes), "\r\n", " "); !regexp.MustCompile(want).MatchString(got) {
			t.Fatal(got)
		}
	}
}

func TestRepliesOfALoad(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]struct{ strictly, ifMayMiss Refusal }{
		"+OK":                         {},
		":7":                          {},
		"$2  ":                        {},
		"*2 $1 x :1":                  {},
		"*2 $1 0 *0":                  {},
		"%1 $1 f ~2 ,1.5 #t":          {},
		">2 $10 invalidate _ :1":      {},
		"$-1":                         {strictly: errNoValue},
		"*-1":                         {strictly: errNoValue},
		"*0":                          {strictly: errNoValue},
		"_":                           {strictly: errNoValue},
		"*2 $-1 :1":                   {strictly: errNoValue},
		"-ERR":                        {"ERR", "ERR"},
		"*3 :1 *2 -WRONGTYPE :1 $1 x": {"WRONGTYPE", "WRONGTYPE"},
	} {
		for mayMiss, want := range map[bool]Refusal{false: want.strictly, true: want.ifMayMiss} {
			r := bufio.NewReader(strings.NewReader(strings.ReplaceAll(reply+" ", " ", "\r\n")))
			err := (&replyReader{mayMiss: mayMiss}).read(r)
			if refused, _ := errors.AsType[Refusal](err); refused != want || (want == "") != (err == nil) || r.Buffered() > 0 {
				t.Errorf("%q: %v, not %q, with %d bytes left", reply, err, want, r.Buffered())
			}
		}
	}
	if err := new(replyReader).read(bufio.NewReader(strings.NewReader("?0\r\n"))); err == nil || isRefusal(err) {
		t.Errorf("a reply that no command has: %v", err)
	}
}

func TestKeysOfLargeDataSets(t *testing.T) {
	t.Parallel()
	_, get := NewStrings(10*MaxKeys, 1)
	_, hget := NewFields(10*HashFields, 1)
	for want, c := range map[string]struct {
		Request
		number int
	}{
		"GET $13 value:9999999":                 {get, get.Numbers - 1},
		"HGET $11 hash:000007 $12 field:000098": {hget, 987},
	} {
		p := newPipeline(c.Singly(), "")
		p.choose(func() int { return c.number })
		if got := strings.Join(strings.Fields(string(p.bytes))[2:], " "); got != want {
			t.Errorf("%q, not %q", got, want)
		}
	}
}

func TestMixHasNineReadsToOneWrite(t *testing.T) {
	t.Parallel()
	for _, l := range Both(NewMix(Get)) {
		var sent string
		for _, p := range newPipelines(l, "") {
			if sent += string(p.bytes); len(p.commands) != l.Pipeline {
				t.Errorf("%v: %d replies", l, len(p.commands))
			}
		}
		if gets, sets := strings.Count(sent, "GET"), strings.Count(sent, "$100\r\n"); gets != 9*l.Pipeline || sets != l.Pipeline {
			t.Errorf("%v: %d reads and %d writes", l, gets, sets)
		}
	}
}
