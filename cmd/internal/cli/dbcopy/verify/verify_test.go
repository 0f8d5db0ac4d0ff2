package verify

import (
	"strconv"
	"testing"
	"time"
)

func TestSuspects(t *testing.T) {
	t.Parallel()
	type look struct{ source, target fingerprint }
	value := func(digest uint64, expiry int64) fingerprint {
		return fingerprint{kind: "string", digest: digest, expiry: expiry}
	}
	var gone fingerprint
	for name, test := range map[string]struct {
		looks             []look
		differs, changing bool
	}{
		"the target catches up":     {looks: []look{{value(2, 0), value(1, 0)}, {value(2, 0), value(2, 0)}}},
		"it expires at both ends":   {looks: []look{{value(1, 9), gone}, {gone, gone}}},
		"expiries within tolerance": {looks: []look{{value(1, 5000), value(1, 5900)}}},
		"expiries beyond it":        {looks: []look{{value(1, 5000), value(1, 6001)}}, differs: true},
		"the target stays behind":   {looks: []look{{value(2, 0), value(1, 0)}, {value(2, 0), value(1, 0)}}, differs: true},
		"the source keeps changing": {looks: []look{{value(2, 0), value(1, 0)}, {value(3, 0), value(2, 0)}}, differs: true, changing: true},
		"neither end can be read":   {looks: []look{{fingerprint{unreadable: "NOPERM"}, fingerprint{unreadable: "NOPERM"}}}, differs: true},
	} {
		c, k := &Comparison{suspects: make(map[key]*suspect)}, key{0, "k"}
		for _, l := range test.looks {
			c.record(k, l.source, l.target, time.Second)
		}
		if s := c.suspects[k]; (s != nil) != test.differs || s != nil && s.Changing != test.changing {
			t.Errorf("%s: the suspect is %+v", name, s)
		}
	}
}

func TestSuspectsAreBounded(t *testing.T) {
	t.Parallel()
	c := &Comparison{suspects: make(map[key]*suspect)}
	for i := range maxSuspects + 7 {
		c.record(key{0, strconv.Itoa(i)}, fingerprint{kind: "set"}, fingerprint{}, 0)
	}
	if len(c.suspects) != maxSuspects || c.unnamed != 7 {
		t.Errorf("%d suspects, and %d more", len(c.suspects), c.unnamed)
	}
}
