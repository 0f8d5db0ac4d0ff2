package rdb

import (
	"errors"
	"testing"
)

func TestHashesWithTemplates(t *testing.T) {
	t.Parallel()
	listpack := func(entries string) string { return packed(0, sized(entries))[1:] }
	names := []string{"\x00" + listpack("\x02\x00\x07\x01\x81a\x02\xff"), "\x01\x02\xc0\x07\x01a"}
	values := map[string]string{"\x1d": listpack("\x03\x00\x09\x01\x81x\x02\x05\x01\xff"), "\x1f": "\x01x\xc0\x05"}
	for code, values := range values {
		for _, names := range names {
			body := code + names + values
			v, err := Parse(sealAs(15, body), limit)
			if got := text(v); err != nil || got != `hash "7" "x" "a" "5"` {
				t.Fatalf("%q: %s, %v", body, got, err)
			}
			if _, err := Parse(sealAs(15, body), size(v)); err != nil {
				t.Errorf("%q at its limit: %v", body, err)
			}
			if _, err := Parse(sealAs(15, body), size(v)-1); !errors.As(err, new(*SizeError)) {
				t.Errorf("%q beyond its limit: %v", body, err)
			}
			for n := 1; n < len(body); n++ {
				if _, err := Parse(sealAs(15, body[:n]), limit); !errors.Is(err, ErrFormat) {
					t.Errorf("%q: %v", body[:n], err)
				}
			}
		}
	}
	for what, body := range map[string]string{
		"an unknown form":  "\x1f\x02\x01\x01a\x01x",
		"no names":         "\x1f\x01\x00",
		"a name twice":     "\x1f\x01\x02\x01a\x01a\x01x\x01y",
		"a value too few":  "\x1d\x01\x03\x01a\x01b\x01c" + values["\x1d"],
		"a value too many": "\x1d\x01\x01\x01a" + values["\x1d"],
	} {
		if _, err := Parse(sealAs(15, body), limit); !errors.Is(err, ErrFormat) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
