package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring/gossip"
)

// TestCluster sends the commands of testdata/cluster to a node of a cluster of some size. A reply
// is one line, its line ends written out.
func TestCluster(t *testing.T) {
	datadriven.RunTest(t, "testdata/cluster", func(t *testing.T, d *datadriven.TestData) string {
		var proto string
		s := serve(t, topology.PlainView, Options{})
		d.ScanArgs(t, "nodes", &s.nodes)
		d.ScanArgs(t, "proto", &proto)
		rest := []byte(s.say(append([]string{"HELLO " + proto}, strings.Split(d.Input, "\n")...)...))
		var out strings.Builder
		for i := 0; len(rest) > 0; i++ {
			_, n, err := command.Decode(rest)
			if err != nil {
				t.Fatal(err)
			}
			if i > 0 { // not the reply to HELLO
				out.WriteString(strings.ReplaceAll(string(rest[:n]), "\r\n", `\r\n`) + "\n")
			}
			rest = rest[n:]
		}
		return out.String()
	})
}

// operator is an Operator of a cluster of some nodes, the first of which is n1.
type operator struct{ nodes int }

func (o operator) Status(context.Context, *acl.User) (any, error) {
	return proto.Map{"self", "n1", "apart", []string(nil), "members", []any{
		proto.Map{"name", "n1", "hints", 4, "hints-for", []any{proto.Map{"owner", "n2", "cells", int64(3)}}},
		proto.Map{"name", "n2", "hints", -1, "held-up", nil, "seen-by", []any{[]string{"n1", "up"}}, "hints-for", proto.NullArray{}},
	}}, nil
}

// Plan answers what it was asked for.
func (o operator) Plan(_ context.Context, changes []gossip.Change, _ *acl.User) (any, error) {
	var asked []string
	for _, c := range changes {
		if c.Name == "n1" {
			return nil, dispatch.Refusal{Err: errors.New(c.Name + " is a member already")}
		}
		zone := "as it is"
		if c.Zone != nil {
			zone = *c.Zone
		}
		asked = append(asked, fmt.Sprintf("%v %s to %q, weight %d, zone %q, force %v", c.Kind, c.Name, c.To, c.Weight, zone, c.Force))
	}
	return strings.Join(asked, "; "), nil
}

func (o operator) Init(context.Context) (any, error) {
	if o.nodes == 1 {
		return nil, dispatch.Refusal{Err: errors.New("too few nodes\nagreed")}
	}
	return "the cluster c1 is there: n1, n2, n3", nil
}

func (o operator) StartCompare() error { return nil }

func (o operator) Settled(context.Context) (any, error) { return []any{0, "n2 does not answer"}, nil }

func (o operator) Change(_ context.Context, m gossip.Change) error {
	if m.Name != "n1" {
		return dispatch.Refusal{Err: errors.New(m.Name + " is no member")}
	}
	return nil
}

func (o operator) ChangeSites(c sites.Change) (any, error) { return fmt.Sprintf("%+v", c), nil }

func (o operator) History(context.Context) (any, error) {
	return []any{proto.Map{"id", "e1", "time", int64(1)}}, nil
}

func (o operator) Ring(context.Context) (any, error) { return []any{}, nil }

func (o operator) Backups(context.Context, *acl.User) (any, error) { return proto.Map{"count", 0}, nil }

func (o operator) Peek(_ context.Context, q Peek) (any, error) {
	return []string{string(q.Key.Key), q.Node, q.Version, q.Cursor}, nil
}

func (o operator) Explain(_ context.Context, key wire.Key, field []byte) (any, error) {
	if field != nil {
		return proto.Map{"slot", int(key.Slot), "key", string(key.Key), "field", string(field)}, nil
	}
	return proto.Map{"slot", int(key.Slot), "key", string(key.Key)}, nil
}
