package coordinator

import (
	"reflect"
	"testing"
	"time"

	"github.com/dynaring/dynaring/storage/rdb"
)

// RESTORE REPLACE supersedes whatever a key was, even if a node whose clock is hours ahead wrote
// or deleted it.
func TestRestoreIsNotHiddenByThePast(t *testing.T) {
	t.Parallel()
	c := newSkewedCluster(t, map[string]time.Duration{"n2": 2 * time.Hour})
	ahead := c.nodes["n2"]
	for key, past := range map[string][]string{
		"string":   {"SET string old"},
		"deleted":  {"SET deleted old", "DEL deleted"},
		"counter":  {"SET counter 1", "INCRBY counter 5"},
		"siblings": {"DPUT siblings a", "DPUT siblings b"},
		"list":     {"RPUSH list a b", "LPOP list"},
		"hash":     {"HINCRBY hash f 3", "HSET hash g 1", "DEL hash"},
	} {
		for _, v := range []rdb.Value{
			{String: []byte("7")},
			{Kind: rdb.List, Elements: argsOf("a b")},
			{Kind: rdb.Hash, Pairs: argsOf("f 1")},
		} {
			for _, text := range append([]string{"DEL " + key}, past...) {
				c.do(ahead, text)
			}
			for _, name := range []string{key, "fresh"} {
				c.must(c.try(c.nodes["n1"], append(argsOf("RESTORE "+name+" 0"), rdb.Append(nil, v), []byte("REPLACE")), false))
			}
			for _, n := range c.nodes {
				if got, want := c.do(n, "DUMP "+key), c.do(n, "DUMP fresh"); !reflect.DeepEqual(got, want) {
					t.Errorf("after %q, %s reads %v, want %v", past, n.name, got, want)
				}
			}
		}
	}
}
