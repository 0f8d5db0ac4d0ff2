package version

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

func FuzzDecodeCell(f *testing.F) {
	c, _, _, _ := (*Cell)(nil).Put(Mint{Actor: actorOf(0), Time: 1}, Write{Value: []byte("5"), Expiry: 99})
	f.Add(c.Bytes())
	c, _, _, _ = c.Increment(Mint{Actor: actorOf(1), Time: 2}, 1)
	f.Add(c.Bytes())
	changes := []FieldChange{{Name: []byte("n"), Add: true, By: 5}, {Name: nil, Value: []byte("v")}}
	h, delta, _, _ := c.Edit(Mint{Actor: actorOf(1), Time: 3}, Edit{Kind: Hash, Changes: changes, Expires: true, Expiry: 9})
	f.Add(h.Bytes())
	f.Add(delta.Bytes())
	h, delta, _, _ = h.Edit(Mint{Actor: actorOf(0), Time: 4}, Edit{Kind: Hash, Changes: []FieldChange{{Name: []byte("n")}}})
	f.Add(h.Bytes())
	f.Add(delta.Summarize().Bytes())
	for i := range 6 {
		h, delta, _, _ = h.Edit(Mint{Actor: vclock.Actor{ID: uint64(i % 2), Inc: uint32(i * i)}, Time: 5, Floor: 7}, Edit{Kind: Hash, Changes: changes[1:]})
	}
	f.Add(h.Bytes())
	f.Add(delta.Bytes())
	_, delta, _, _ = h.Put(Mint{Actor: actorOf(0), Time: 6}, Write{Tombstone: true})
	f.Add(delta.Bytes())
	f.Add(expiringHash().Bytes())
	f.Add(expiringHash().Summarize().Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCell(b)
		if err != nil || c == nil {
			return
		}
		if c.IsCollection() && c.rowSet > 0 {
			mergeAny(c.Summarize().Cell(), h) // of a head that comes from elsewhere, nothing else is asked
			return
		}
		again, err := DecodeCell(newCollectionCell(slices.Clone(c.Versions), c.Contributions, c.fields(), c.Context().Missing).Bytes())
		if err != nil {
			t.Fatal(err)
		}
		merged := mergeAny(again, c)
		if !bytes.Equal(merged.Bytes(), mergeAny(c, again).Bytes()) {
			t.Fatal("merge is not commutative")
		}
		c.Context()
		c.Siblings(1)
		c.WithoutDead(2).End()
		c.Summarize().Cell().HasDead(1)
		if _, _, _, err := c.Edit(Mint{Actor: actorOf(2), Now: 50}, expiredRemoval(c, 50)); err != nil && !errors.Is(err, ErrOverflow) {
			t.Fatal(err)
		}
		if v, ok := c.View(1); ok {
			v.Scan(0, 1, func(_, _ []byte) {})
			v.At(v.Len() - 1)
		}
		if _, _, _, err := c.Edit(Mint{Actor: actorOf(2), Time: 5}, Edit{Kind: Set, Changes: changes[1:]}); err != nil && !errors.Is(err, ErrOverflow) {
			t.Fatal(err)
		}
	})
}

// expiringHash returns a hash with a value and a counter that expire.
func expiringHash() *Cell {
	changes := []FieldChange{{Name: []byte("n"), Value: []byte("1"), Expiry: 9}, {Name: []byte("s"), Value: []byte("v"), Expiry: 99}}
	c, _, _, _ := (*Cell)(nil).Edit(Mint{Actor: actorOf(0), Time: 1}, Edit{Kind: Hash, Changes: changes})
	c, _, _, _ = c.Edit(Mint{Actor: actorOf(1), Time: 2}, Edit{Kind: Hash, Changes: []FieldChange{{Name: []byte("n"), Add: true, By: 5}}})
	return c
}

// DecodeField reads what DecodeCell does of the row of a field.
func FuzzDecodeField(f *testing.F) {
	changes := []FieldChange{{Name: []byte("n"), Add: true, By: 5}, {Name: []byte("s"), Value: []byte("v")}}
	c, _, _, _ := (*Cell)(nil).Edit(Mint{Actor: actorOf(1), Time: 3}, Edit{Kind: Hash, Changes: changes})
	for _, field := range slices.Concat(c.Fields, expiringHash().Fields) {
		f.Add(FieldCell(field).Bytes())
	}
	f.Add(c.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		field, err := DecodeField(b)
		c, _ := DecodeCell(b)
		if c.NumFields() != 1 || !bytes.Equal(FieldCell(c.Fields[0]).Bytes(), b) {
			return
		}
		if err != nil || !reflect.DeepEqual(field, c.Fields[0]) {
			t.Fatalf("it is read as %+v, %v, and is %+v", field, err, c.Fields[0])
		}
	})
}

func FuzzParseContext(f *testing.F) {
	c, _, _, _ := (*Cell)(nil).Put(Mint{Actor: actorOf(0), Time: 1}, Write{Value: []byte("5")})
	f.Add(c.Context().Token([]byte("k")), []byte("k"))
	f.Fuzz(func(t *testing.T, token string, key []byte) {
		x, err := ParseContext(token, key)
		if err != nil {
			return
		}
		if _, err := ParseContext(x.Token(key), key); err != nil {
			t.Fatal(err)
		}
	})
}

func FuzzDecodeDotSet(f *testing.F) {
	f.Add(encodeDotSet(nil, vclock.DotSet{{Actor: vclock.Actor{ID: 1, Inc: 0}, Base: 5}, {Actor: vclock.Actor{ID: 1, Inc: 1}, Base: 300}, {Actor: vclock.Actor{ID: 1, Inc: 9}, Extra: []vclock.Range{{Lo: 7, Hi: 8}}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := DecodeDotSet(b)
		if err != nil {
			return
		}
		if again, err := DecodeDotSet(encodeDotSet(nil, p)); err != nil || !vclock.Equal(again, p) {
			t.Fatalf("%v is read as %v, %v", p, again, err)
		}
		for i := range p {
			if i > 0 && p[i-1].Actor.Compare(p[i].Actor) >= 0 || !p.Contains(vclock.Dot{Actor: p[i].Actor, Counter: p[i].Highest()}) {
				t.Fatalf("%v is not a past", p)
			}
		}
	})
}
