package load

import (
	"bufio"
	"errors"
	"strings"
	"testing"
)

func TestPipelineIsWhatServersRead(t *testing.T) {
	t.Parallel()
	next := 41
	count := func() int { next++; return next }
	p := newPipeline(Load{Incr, 2}, true)
	p.choose(count)
	want := "*2\r\n$4\r\nINCR\r\n$12\r\ncount:000042\r\n*2\r\n$4\r\nINCR\r\n$12\r\ncount:000043\r\n" +
		"*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"
	if string(p.bytes) != want || p.replies != 3 {
		t.Errorf("%q, %d replies", p.bytes, p.replies)
	}

	p = newPipeline(Set.Singly(), false)
	for range 2 { // the second one is written over the first
		p.choose(count)
	}
	begin, end := "*3\r\n$3\r\nSET\r\n$12\r\nvalue:000045\r\n$100\r\n", "\r\n"
	if s := string(p.bytes); !strings.HasPrefix(s, begin) || !strings.HasSuffix(s, end) || len(s) != len(begin)+ValueSize+len(end) {
		t.Errorf("%q", s)
	}

	if p := newPipeline(Get.Singly(), true); p.replies != 1 {
		t.Errorf("a read waits for replicas: %q", p.bytes)
	}
}

// Commands may have more keys than values, or fewer.
func TestEveryRequestCanBeSent(t *testing.T) {
	t.Parallel()
	for _, r := range Common {
		newPipeline(r.Pipelined(), false).choose(func() int { return 1 })
	}
}

func TestRepliesOfALoad(t *testing.T) {
	t.Parallel()
	r := bufio.NewReader(strings.NewReader("+OK\r\n:7\r\n$2\r\n\r\n\r\n$-1\r\n-ERR no\r\n:8\r\n*2\r\n$1\r\nx\r\n:1\r\n~0\r\n"))
	for i, want := range []string{"", "", "", "no value", "ERR no", "", ""} {
		err := readReply(r)
		var refused refusal
		if errors.As(err, &refused); string(refused) != want || (want == "") != (err == nil) {
			t.Errorf("reply %d: %v, not %q", i, err, want)
		}
	}
	var refused refusal
	if err := readReply(r); err == nil || errors.As(err, &refused) {
		t.Errorf("a reply that no command has: %v", err)
	}
}
