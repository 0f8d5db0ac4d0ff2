package fidelity

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"
)

// Tolerance is the most by which numbers may differ in the replies to a step marked with ~.
// For small numbers less is allowed: a twentieth, but at least 1. Negative numbers may not
// differ at all. The numbers are times in seconds or ms, which differ because the servers
// do not answer at the same moment.
const Tolerance = 2000

// Compare sends a script to both servers at the same time, and returns the differences: a
// text for each step whose replies differ.
func Compare(real, ours Dial, s *Script, proto int) ([]string, error) {
	var want, got [][]byte
	var g errgroup.Group
	g.Go(func() (err error) {
		if want, err = Talk(real, s, proto); err != nil {
			return fmt.Errorf("redis-server: %w", err)
		}
		return nil
	})
	g.Go(func() (err error) {
		got, err = Talk(ours, s, proto)
		return err
	})
	if err := g.Wait(); err != nil {
		return nil, err
	}
	ignored := func(reply []byte) bool { return s.Ignore != nil && bytes.HasPrefix(reply, s.Ignore) }
	return differences(s, proto, slices.DeleteFunc(want, ignored), slices.DeleteFunc(got, ignored)), nil
}

// differences compares replies. It assumes that the n-th reply belongs to the n-th step. That
// is wrong after a step with several replies or none, so the text may name another step.
func differences(s *Script, proto int, want, got [][]byte) (out []string) {
	for i := range max(len(want), len(got)) {
		step := &s.Steps[min(i, len(s.Steps)-1)]
		var w, g []byte
		if i < len(want) {
			w = want[i]
		}
		if i < len(got) {
			g = got[i]
		}
		if s.IgnoresLag && bytes.Contains(w, []byte("entries-read")) {
			w, g = lag.ReplaceAll(w, nil), lag.ReplaceAll(g, nil)
		}
		if step.Groups > 0 {
			w, g = sorted(w, step.Groups), sorted(g, step.Groups)
		}
		if step.Differs != "" && i < len(want) == (i < len(got)) || same(w, g, step.Near) {
			continue
		}
		out = append(out, fmt.Sprintf("%s:%d (RESP%d) %s\n redis: %s\n ours:  %s",
			s.File, step.Line, proto, Clip([]byte(step.Text)), Clip(w), Clip(g)))
	}
	return out
}

// lag is the two counts of a group in the replies of XINFO.
var lag = regexp.MustCompile(`entries-read\r\n\S+\r\n\$3\r\nlag\r\n\S+`)

// ours are the parts of replies that differ for every connection or machine, and what replaces
// them before replies are compared: HELLO's id and version, the head of a line of MONITOR, the addresses,
// times and buffer sizes in CLIENT LIST, and the times in ACL LOG and of stream consumers.
// Redis 7.0 lacks the last three fields of an entry of ACL LOG.
var ours = []struct {
	is *regexp.Regexp
	as []byte
}{
	{regexp.MustCompile(`\$2\r\nid\r\n:\d+\r\n`), nil},
	{regexp.MustCompile(`(\$7\r\nversion\r\n)\$\d\r\n\d\.\d+\.\d+\r\n`), []byte("$1")},
	{regexp.MustCompile(`(?m)^\+\d+\.\d{6} \[(\d+) [^\]]*\] `), []byte("+0.0 $1 ")},
	{regexp.MustCompile(`[$=]\d+\r\n(txt:)?id=\d+`), []byte("${1}id=")},
	{regexp.MustCompile(`id=\d* addr=\S* laddr=\S* fd=-?\d+`), nil},
	{regexp.MustCompile(`(age-seconds\r\n[$,])(\d+\r\n)?[\d.e-]+`), []byte("$1")},
	{regexp.MustCompile(`(?:(\*)20|(%)10|(\*)14|(%)7)(\r\n\$5\r\ncount\r\n)`), []byte("$1$2$3$4$5")},
	{regexp.MustCompile(`\$8\r\nentry-id\r\n:\d+\r\n(\$\d+\r\ntimestamp-[a-z-]+\r\n:\d+\r\n){2}`), nil},
	{regexp.MustCompile(`age=\d+ idle=\d+`), nil},
	{regexp.MustCompile(`((?:seen-time|active-time|idle|inactive|radix-tree-keys|radix-tree-nodes)\r\n):\d+`), []byte("$1:")},
	{regexp.MustCompile(`(\*4\r\n\$\d+\r\n\d+-\d+\r\n\$\d+\r\n\w*\r\n):\d+`), []byte("$1:")},
	{regexp.MustCompile(`(\*3\r\n\$\d+\r\n\d+-\d+\r\n):\d+`), []byte("$1:")},
	{regexp.MustCompile(`flags=U `), []byte("flags=N ")}, // a Unix socket
	{regexp.MustCompile(`(flags=\w*)U`), []byte("$1")},
	{regexp.MustCompile(`qbuf=\d+ qbuf-free=\d+ argv-mem=\d+ multi-mem=\d+ rbs=\d+ rbp=\d+ obl=\d+ oll=\d+ omem=\d+ tot-mem=\d+ events=rw?`), nil},
}

// newer are the fields that replies have gained since Redis 7.0. If the real server's reply lacks
// the marker, ours is compared in its old form.
var newer = []struct {
	marker []byte
	is     *regexp.Regexp
	as     []byte
}{
	{[]byte(" watch="), regexp.MustCompile(` watch=\d+| lib-name=\S* lib-ver=\S*`), nil},
	{[]byte("inactive"), regexp.MustCompile(`\*8(` + consumer + `\$7\r\npending\r\n:\d+\r\n\$4\r\nidle\r\n:\d+\r\n)` + inactive), []byte("*6$1")},
	{[]byte("inactive"), regexp.MustCompile(`%4(` + consumer + `\$7\r\npending\r\n:\d+\r\n\$4\r\nidle\r\n:\d+\r\n)` + inactive), []byte("%3$1")},
	{[]byte("active-time"), regexp.MustCompile(`\*10(` + consumer + seenTime + `)` + activeTime), []byte("*8$1")},
	{[]byte("active-time"), regexp.MustCompile(`%5(` + consumer + seenTime + `)` + activeTime), []byte("%4$1")},
}

// Fields of a consumer in the replies of XINFO.
const (
	consumer   = `\r\n\$4\r\nname\r\n\$\d+\r\n[^\r]*\r\n`
	inactive   = `\$8\r\ninactive\r\n:-?\d+\r\n`
	seenTime   = `\$9\r\nseen-time\r\n:\d+\r\n`
	activeTime = `\$11\r\nactive-time\r\n:-?\d+\r\n`
)

func same(w, g []byte, near bool) bool {
	if !near && bytes.Equal(w, g) {
		return true // the expressions take seconds for replies of megabytes
	}
	for _, n := range newer {
		if !bytes.Contains(w, n.marker) {
			g = n.is.ReplaceAll(g, n.as)
		}
	}
	for _, o := range ours {
		w, g = o.is.ReplaceAll(w, o.as), o.is.ReplaceAll(g, o.as)
	}
	if !near {
		return bytes.Equal(w, g)
	}
	w, g = lengths.ReplaceAll(w, nil), lengths.ReplaceAll(g, nil)
	return bytes.Equal(number.ReplaceAll(w, nil), number.ReplaceAll(g, nil)) &&
		nearBy(number.FindAll(w, -1), number.FindAll(g, -1))
}

// Numbers, and the lengths of strings, which may differ because the numbers in them do.
var (
	number  = regexp.MustCompile(`-?\d+(\.\d+)?`)
	lengths = regexp.MustCompile(`\$\d+\r\n`)
)

func nearBy(w, g [][]byte) bool {
	if len(w) != len(g) {
		return false
	}
	for i := range w {
		a, errA := strconv.ParseFloat(string(w[i]), 64)
		b, errB := strconv.ParseFloat(string(g[i]), 64)
		if errA != nil || errB != nil || math.Abs(a-b) > tolerance(min(a, b)) {
			return false
		}
	}
	return true
}

// Clip quotes bytes for people. It leaves out the middle of a long text.
func Clip(b []byte) string {
	const most = 1200
	if len(b) > most {
		return fmt.Sprintf("%q… (%d bytes) …%q", b[:most/2], len(b), b[len(b)-most/2:])
	}
	return fmt.Sprintf("%q", b)
}

func tolerance(n float64) float64 {
	if n < 0 {
		return 0
	}
	return min(Tolerance, max(1, n/20))
}
