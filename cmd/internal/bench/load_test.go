package main

import (
	"bufio"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestPipelineIsWhatServersRead(t *testing.T) {
	next := 41
	count := func() int { next++; return next }
	p := newPipeline(load{"INCR", 2}, true)
	p.choose(count)
	want := "*2\r\n$4\r\nINCR\r\n$12\r\ncount:000042\r\n*2\r\n$4\r\nINCR\r\n$12\r\ncount:000043\r\n" +
		"*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"
	if string(p.bytes) != want || p.replies != 3 {
		t.Errorf("%q, %d replies", p.bytes, p.replies)
	}

	p = newPipeline(load{"SET", 1}, false)
	for range 2 { // the second one is written over the first
		p.choose(count)
	}
	begin, end := "*3\r\n$3\r\nSET\r\n$12\r\nvalue:000045\r\n$100\r\n", "\r\n"
	if s := string(p.bytes); !strings.HasPrefix(s, begin) || !strings.HasSuffix(s, end) || len(s) != len(begin)+loadValue+len(end) {
		t.Errorf("%q", s)
	}

	if p := newPipeline(load{"GET", 1}, true); p.replies != 1 {
		t.Errorf("a read waits for replicas: %q", p.bytes)
	}
}

// Commands may have more keys than values, or fewer.
func TestEveryRequestCanBeSent(t *testing.T) {
	t.Parallel()
	for command := range requests {
		newPipeline(load{command, 16}, false).choose(func() int { return 1 })
	}
}

func TestRepliesOfALoad(t *testing.T) {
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

func TestSampleOfAnswers(t *testing.T) {
	a := loadResult{Failed: 4, Took: 2 * time.Second, Used: time.Second}
	for i := range 1000 { // the slowest first
		a.Times = append(a.Times, time.Duration(1000-i)*time.Millisecond)
	}
	s := newSample(load{"SET", 16}, a, 3*time.Second)
	if s.rate != 7998 || s.p50 != 501 || s.p99 != 991 || s.p999 != 1000 {
		t.Errorf("%+v", s)
	}
	if want := 3e6 / 15996; s.servers != want {
		t.Errorf("%v µs for each request, not %v", s.servers, want)
	}
}

func TestRatioIsTakenPerRound(t *testing.T) {
	r, l := results{}, load{"GET", 16}
	for _, pair := range [][2]float64{{100, 50}, {200, 60}, {400, 200}} {
		r.add(referenceName, l, sample{rate: pair[0]})
		r.add("x", l, sample{rate: pair[1], p99: pair[1] / 10, failed: 1})
	}
	if got := r.ratio("x", l); got != 0.5 {
		t.Errorf("ratio %v", got)
	}
	var out strings.Builder
	r.print(&out, []system{{name: referenceName}, {name: "x"}}, true)
	for _, want := range []string{
		"### GET, 16 at a time\n\n|  | requests/s | ratio | p50 | p99 | p99.9 | server CPU | load CPU |\n",
		"| x | 60 | 0.50 | 0.00 ms | 6.00 ms | 0.00 ms | 0.0 µs | 0% |\n",
		"Requests that failed: 3 of x.\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}
