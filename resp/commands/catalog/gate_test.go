package catalog

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rdb"
)

// testGate is a cluster whose members all speak some version.
type testGate struct{ speaks, required peer.Version }

func (g *testGate) Upgraded(v peer.Version) bool { return v <= g.speaks }
func (g *testGate) Require(v peer.Version)       { g.required = max(g.required, v) }

// A gated command, and the payload of a gated type, are refused until all members are upgraded. Only
// storing the type then keeps older nodes from joining. The test changes a row of datatype.All, so it
// is not parallel.
func TestGatesNeedAllMembers(t *testing.T) {
	set := datatype.OfRDB(rdb.Set)
	set.Gate = peer.Newest
	defer func() { set.Gate = 0 }()
	payload := string(rdb.Append(nil, rdb.Value{Kind: rdb.Set, Members: [][]byte{[]byte("m")}}))
	for required, words := range map[peer.Version][]string{0: {"SADD", "k", "m"}, peer.Newest: {"RESTORE", "k", "0", payload}} {
		k, gate := newKey(t, 10, 1000), &testGate{speaks: peer.Newest - 1}
		k.Gate, k.Commands.Named("sadd").Gate = gate, peer.Newest
		if got := k.text(words...); !strings.HasSuffix(got, "upgrade the others first\r\n") || k.cell != nil || gate.required != 0 {
			t.Errorf("%s during the upgrade: %q, and version %d is required", words[0], got, gate.required)
		}
		gate.speaks++
		if got := k.text(words...); got[0] == '-' || gate.required != required {
			t.Errorf("%s after the upgrade: %q, and version %d is required", words[0], got, gate.required)
		}
	}
}

func TestOptionsOfDPutNeedAllMembers(t *testing.T) {
	t.Parallel()
	k, gate := newKey(t, 10, 1000), &testGate{speaks: peer.VersionConditionalWrites - 1}
	k.Gate = gate
	for _, words := range [][]string{
		{"DPUT", "k", "v", "IFCONTEXT", ""}, {"DDEL", "k", "IFCONTEXT", ""}, {"DPUT", "k", "v", "KEEPTTL"}, {"DPUT", "k", "v", "CONTEXT", ""},
	} {
		if got := k.text(words...); !strings.HasSuffix(got, "upgrade the others first\r\n") || k.cell != nil {
			t.Errorf("%q during the upgrade: %q", words, got)
		}
	}
}
