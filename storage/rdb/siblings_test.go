package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/dynaring/dynaring/storage/version"
)

func hashWithSiblings(kind Kind, siblings version.Carried) Value {
	v := Value{Kind: Hash, Pairs: bytes.Fields([]byte("a 1 b 2"))}
	if kind == SortedSet {
		v = Value{Kind: SortedSet, Members: bytes.Fields([]byte("a b")), Scores: []float64{1, 2}}
	}
	v.SetSiblings([]byte("b"), siblings)
	return v
}

func TestPayloadWithSiblings(t *testing.T) {
	t.Parallel()
	siblings := version.Carried{{Value: []byte("7"), Kept: true}, {Value: []byte("2")}}
	for _, v := range []Value{StringOf(siblings), StringOf(siblings[:1]), hashWithSiblings(Hash, siblings), hashWithSiblings(SortedSet, siblings)} {
		payload := Append(nil, v)
		if got, err := Parse(payload, math.MaxInt); err != nil || fmt.Sprint(got) != fmt.Sprint(v) || !HoldsSiblings(payload) {
			t.Errorf("%v has become %v, %v", v, got, err)
		}
		if plain := Append(nil, v.WithoutSiblings()); HoldsSiblings(plain) || HoldsString(plain) != HoldsString(payload) {
			t.Errorf("%v has the plain payload %q", v, plain)
		}
		body := payload[:len(payload)-footerSize]
		for n := range body {
			if _, err := Parse(appendFooter(bytes.Clone(body[:n]), 0, written), math.MaxInt); err == nil {
				t.Errorf("%v: %d of %d bytes are accepted", v, n, len(body))
			}
		}
	}
}

func TestSiblingsThatAKindCannotHave(t *testing.T) {
	t.Parallel()
	for name, v := range map[string]Value{
		"a score that is no number": hashWithSiblings(SortedSet, version.Carried{{Value: []byte("nan")}, {Value: []byte("2")}}),
		"a member that expires":     hashWithSiblings(SortedSet, version.Carried{{Value: []byte("1"), Expiry: 5}, {Value: []byte("2")}}),
		"an expiry too late":        hashWithSiblings(Hash, version.Carried{{Expiry: MaxFieldExpiry + 1}, {Value: []byte("2")}}),
	} {
		if _, err := Parse(Append(nil, v), math.MaxInt); !errors.Is(err, ErrFormat) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
