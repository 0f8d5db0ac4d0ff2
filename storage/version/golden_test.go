package version

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// TestGolden replays histories of one cell on named nodes:
//
//	put node=Sx value=D1 [context=NAME | context=none] [as=NAME]
//	delete node=Sx
//	exchange a=Sx b=Sy
//	read node=Sx [as=NAME]
//
// and of a hash, where times are Unix ms:
//
//	hset node=Sx field=f value=v [expiry=T]
//	hincrby node=Sx field=f by=N
//	hexpire node=Sx field=f expiry=T    0: HPERSIST
//	hdel node=Sx field=f
//	remove-expired node=Sx
//	hgetall node=Sx
//	clock now=T
func TestGolden(t *testing.T) {
	datadriven.Walk(t, "testdata/golden", func(t *testing.T, path string) {
		cells, contexts, names := map[string]*Cell{}, map[string]Context{}, map[vclock.Actor]string{}
		clockMax, clock := 0, int64(0)
		actor := func(node string) vclock.Actor {
			a := vclock.Actor{ID: uint64(node[len(node)-1])}
			names[a] = node
			return a
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var node, value, context, as, from string
			d.MaybeScanArgs(t, "node", &node)
			d.MaybeScanArgs(t, "value", &value)
			d.MaybeScanArgs(t, "context", &context)
			d.MaybeScanArgs(t, "as", &as)
			d.MaybeScanArgs(t, "from", &from)
			switch d.Cmd {
			case "clock-max":
				d.ScanArgs(t, "pairs", &clockMax)
				return "ok"
			case "put", "delete":
				clock++
				m := Mint{Actor: actor(node), Time: hlc.TimestampAt(clock), ClockMax: clockMax}
				w := Write{Value: []byte(value), Tombstone: d.Cmd == "delete"}
				if x := contexts[context]; context != "" {
					w.Context = &x
				}
				next, delta, dot, err := cells[node].Put(m, w)
				if err != nil {
					return err.Error()
				}
				cells[node], contexts[as] = next, delta.Context()
				return fmt.Sprintf("(%s,%d)", node, dot.Counter)
			case "clock":
				d.ScanArgs(t, "now", &clock)
				return "ok"
			case "hset", "hincrby", "hexpire", "hdel", "remove-expired":
				clock++
				e := expiredRemoval(cells[node], clock)
				if d.Cmd != "remove-expired" {
					e = Edit{Kind: Hash, Changes: []FieldChange{scanChange(t, d)}}
				}
				cells[node], _ = mustEdit(t, true, cells[node], Mint{Actor: actor(node), Time: hlc.TimestampAt(clock), Now: clock}, e)
				return "ok"
			case "hgetall":
				return describeHash(cells[node], clock)
			case "exchange":
				both := mergeAny(cells[from], cells[node])
				cells[from], cells[node] = both, both
				return "ok"
			case "read":
				contexts[as] = cells[node].Context()
				var out strings.Builder
				for _, s := range cells[node].Siblings(0) {
					clock := vclock.Format(s.Version.Clock(), func(a vclock.Actor) string { return names[a] })
					fmt.Fprintf(&out, "%s %s\n", s.Value, clock)
				}
				return out.String()
			}
			d.Fatalf(t, "unknown command")
			return ""
		})
	})
}

func scanChange(t *testing.T, d *datadriven.TestData) FieldChange {
	var field, value string
	c := FieldChange{Add: d.Cmd == "hincrby", KeepValue: d.Cmd == "hexpire"}
	d.ScanArgs(t, "field", &field)
	d.MaybeScanArgs(t, "by", &c.By)
	d.MaybeScanArgs(t, "expiry", &c.Expiry)
	if c.Name = []byte(field); d.MaybeScanArgs(t, "value", &value) {
		c.Value = []byte(value)
	}
	return c
}

// describeHash returns the visible fields of a hash, one per line, or the key's string.
func describeHash(c *Cell, now int64) string {
	s, exists := c.Winner(now)
	if !exists {
		return "no such key"
	}
	out := string(s.Value)
	v, _ := c.View(now)
	for name, value := range v.All() {
		out += fmt.Sprintf("%s = %s", name, value)
		if expiry, _ := v.FieldExpiry(name); expiry != 0 {
			out += fmt.Sprintf(" until %d", expiry)
		}
		out += "\n"
	}
	return out
}
