package vm

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func anyKey(t *rapid.T, th *Thread) Value {
	n := rapid.IntRange(-3, 40).Draw(t, "n")
	return []Value{Int(n), Int(n), Number(float64(n) / 2), th.String(fmt.Sprint("key", n)), Bool(n > 20)}[rapid.IntRange(0, 4).Draw(t, "kind")]
}

// A table holds what a map holds, next visits each entry once, and # is a border.
func TestTableIsAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		err := New(1<<20).Run(t.Context(), func(th *Thread) {
			table := th.NewTable(rapid.IntRange(0, 9).Draw(t, "elements"), rapid.IntRange(0, 9).Draw(t, "keys"))
			model := map[string]Value{}
			for i := range rapid.IntRange(0, 200).Draw(t, "steps") {
				key := anyKey(t, th)
				if got, want := table.Get(key), model[key.String()]; got != want {
					t.Fatalf("t[%v] is %v, not %v", key, got, want)
				}
				if rapid.IntRange(0, 3).Draw(t, "delete") == 0 {
					th.Set(table, key, Nil)
					delete(model, key.String())
				} else {
					th.Set(table, key, Int(i))
					model[key.String()] = Int(i)
				}
				if n := table.Len(); n > 0 && table.At(n).IsNil() || !table.At(n+1).IsNil() {
					t.Fatalf("%d is not a border", n)
				}
			}
			for key, value := th.Next(table, Nil); !key.IsNil(); key, value = th.Next(table, key) {
				if model[key.String()] != value {
					t.Fatalf("next gives %v = %v", key, value)
				}
				delete(model, key.String())
				th.Set(table, key, Nil) // allowed during a traversal
			}
			if len(model) > 0 {
				t.Fatalf("next has left out %v", model)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}
