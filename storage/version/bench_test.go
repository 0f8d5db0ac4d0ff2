package version

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"testing"
)

func BenchmarkPut(b *testing.B) {
	value := make([]byte, 64)
	c, _, _, _ := (*Cell)(nil).Put(n1, Write{Value: value})
	for b.Loop() {
		c, _, _, _ = c.Put(n1, Write{Value: value})
	}
}

func BenchmarkIncrement(b *testing.B) {
	c, _, _, _ := (*Cell)(nil).Increment(n1, 1)
	for b.Loop() {
		c, _, _, _ = c.Increment(n1, 1)
	}
}

func BenchmarkDecodeCell(b *testing.B) {
	c, _, _, _ := (*Cell)(nil).Put(n1, Write{Value: make([]byte, 64)})
	c, _, _, _ = c.Put(n2, Write{Value: make([]byte, 64)})
	for b.Loop() {
		if _, err := DecodeCell(c.Bytes()); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkMerge(b *testing.B) {
	old, _, _, _ := (*Cell)(nil).Put(n1, Write{Value: make([]byte, 64)})
	c, _, _, _ := old.Put(n2, Write{Value: make([]byte, 64)})
	for b.Loop() {
		mergeAny(old, c)
	}
}

// A write to one field of a hash, and its merge at another replica.
func BenchmarkEdit(b *testing.B) {
	for _, fields := range []int{1, 10, 100, 1000} {
		b.Run(strconv.Itoa(fields), func(b *testing.B) {
			var changes []FieldChange
			for i := range fields {
				changes = append(changes, FieldChange{Name: strconv.AppendInt(nil, int64(i), 10), Value: make([]byte, 20)})
			}
			c, _, _, _ := (*Cell)(nil).Edit(n1, Edit{Kind: Hash, Changes: changes})
			other := c
			b.ReportAllocs()
			for b.Loop() {
				next, delta, _, _ := c.Edit(n1, Edit{Kind: Hash, Changes: changes[:1]})
				c, other = next, mergeAny(other, delta.Cell())
			}
		})
	}
}

func BenchmarkGetField(b *testing.B) {
	c, _, _, _ := (*Cell)(nil).Edit(n1, Edit{Kind: Hash, Changes: []FieldChange{{Name: []byte("a"), Value: []byte("b")}, {Name: []byte("c"), Value: []byte("d")}}})
	for b.Loop() {
		v, _ := c.View(1)
		if _, ok := v.Get([]byte("a")); !ok {
			b.Fatal()
		}
	}
}

// One write to any of many keys, as its owner makes it, and as the other two replicas receive it.
func BenchmarkReplicated(b *testing.B) {
	value, field := make([]byte, 100), []byte("field")
	writes := map[string]func(*Cell, Mint) (next, delta *Cell){
		"string": func(c *Cell, m Mint) (next, delta *Cell) {
			next, delta, _, _ = asCells(c.Put(m, Write{Value: value}))
			return next, delta
		},
		"counter": func(c *Cell, m Mint) (next, delta *Cell) {
			next, delta, _, _ = asCells(c.Increment(m, 1))
			return next, delta
		},
		"hash": func(c *Cell, m Mint) (next, delta *Cell) {
			v, _ := c.View(m.Now)
			v.Get(field)
			next, delta, _, _ = asCells(c.Edit(m, Edit{Kind: Hash, Changes: []FieldChange{{Name: field, Value: value}}}))
			return next, delta
		},
	}
	for name, write := range writes {
		b.Run(name, func(b *testing.B) {
			const keys = 50_000
			cells := make([][3]*Cell, keys)
			one := func(i int, m Mint) {
				c := &cells[i]
				next, delta := write(c[0], m)
				c[0] = next
				for r := range c[1:] {
					received, err := DecodeCell(bytes.Clone(delta.Bytes()))
					if err != nil {
						b.Fatal(err)
					}
					c[r+1] = mergeAny(c[r+1], received)
				}
			}
			for i := range cells {
				one(i, n1)
				one(i, n1)
			}
			b.ReportAllocs()
			for b.Loop() {
				one(rand.IntN(keys), n1)
			}
		})
	}
}
