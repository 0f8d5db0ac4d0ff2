package catalog

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rdb"
)

// testGate is a cluster whose members all speak some version.
type testGate struct{ speaks, required peer.Version }

func (g *testGate) Upgraded(v peer.Version) bool { return v <= g.speaks }
func (g *testGate) Require(v peer.Version)       { g.required = max(g.required, v) }

// Names longer than a key are refused until all members are upgraded. Their first use then
// keeps older nodes from joining.
func TestLongNamesNeedAllMembers(t *testing.T) {
	t.Parallel()
	const long = "12345678901"
	payload := string(rdb.Append(nil, rdb.Value{Kind: rdb.Set, Members: [][]byte{[]byte(long)}}))
	for _, c := range []struct {
		command []string
		refusal string
	}{
		{[]string{"HSET", "k", long, "v"}, "field of 11"},
		{[]string{"HSETNX", "k", long, "v"}, "field of 11"},
		{[]string{"HINCRBY", "k", long, "1"}, "field of 11"},
		{[]string{"SADD", "k", "a", long}, "member of 11"},
		{[]string{"ZADD", "k", "1", long}, "member of 11"},
		{[]string{"ZINCRBY", "k", "1", long}, "member of 11"},
		{[]string{"GEOADD", "k", "1", "1", long}, "member of 11"},
		{[]string{"XGROUP", "CREATE", "k", long, "0", "MKSTREAM"}, "name of 12"},
		{[]string{"RESTORE", "k", "0", payload}, "member of 11"},
	} {
		k, gate := newKey(t, 10, 1000), &testGate{speaks: peer.VersionLongNames - 1}
		k.Gate = gate
		got := k.text(c.command...)
		if !strings.HasPrefix(got, "-ERR "+c.refusal+" bytes is longer than the limit of 10 bytes (--max-key)") ||
			!strings.HasSuffix(got, "upgrade the others first\r\n") || k.cell != nil || gate.required >= peer.VersionLongNames {
			t.Errorf("%s during the upgrade: %q, and version %d is required", c.command[0], got, gate.required)
		}
		gate.speaks++
		if got := k.text(c.command...); got[0] == '-' || gate.required != peer.VersionLongNames {
			t.Errorf("%s after the upgrade: %q, and version %d is required", c.command[0], got, gate.required)
		}
	}
}

// The commands of field expiry are refused until all members are upgraded. Only those that store
// an expiry then keep older nodes from joining.
func TestFieldExpiryNeedsAllMembers(t *testing.T) {
	t.Parallel()
	for line, stores := range map[string]bool{
		"HEXPIRE k 100 FIELDS 1 f": true, "HGETEX k EX 100 FIELDS 1 f": true, "HSETEX k EX 100 FIELDS 1 f v": true,
		"HEXPIRE k 0 FIELDS 1 f": false, "HSETEX k FIELDS 1 f v": false, "HTTL k FIELDS 1 f": false,
		"HPERSIST k FIELDS 1 f": false, "HGETDEL k FIELDS 1 f": false,
	} {
		k, gate := newKey(t, 10, 1000), &testGate{speaks: peer.VersionFieldExpiry - 1}
		k.Gate = gate
		k.do("HSET", "k", "f", "old")
		before := k.cell
		if got := k.text(strings.Fields(line)...); !strings.HasSuffix(got, "upgrade the others first\r\n") || k.cell != before {
			t.Errorf("%s during the upgrade: %q", line, got)
		}
		gate.speaks++
		if got := k.text(strings.Fields(line)...); got[0] == '-' || (gate.required == peer.VersionFieldExpiry) != stores {
			t.Errorf("%s after the upgrade: %q, and version %d is required", line, got, gate.required)
		}
	}
}

// upgradingGate is a cluster whose last member is upgraded just after the first question.
type upgradingGate struct{ testGate }

func (g *upgradingGate) Upgraded(v peer.Version) bool {
	defer func() { g.speaks = v }()
	return g.testGate.Upgraded(v)
}

// No idempotent ID is stored while older nodes may still join, even if the upgrade ends meanwhile.
func TestIdempotentIDsNeedAllMembers(t *testing.T) {
	t.Parallel()
	k, gate := newKey(t, 100, 1000), &upgradingGate{testGate{speaks: peer.VersionNewerCommands - 1}}
	k.Gate = gate
	add := strings.Fields("XADD k IDMP producer 1 * f v")
	if got := k.text(add...); !strings.HasSuffix(got, "upgrade the others first\r\n") || k.cell != nil {
		t.Errorf("during the upgrade: %q", got)
	}
	if got := k.text(add...); got[0] == '-' || gate.required != peer.VersionNewerCommands {
		t.Errorf("after the upgrade: %q, and version %d is required", got, gate.required)
	}
}
