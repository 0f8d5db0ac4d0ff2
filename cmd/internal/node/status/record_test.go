package status

import (
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/antientropy/tombstone"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/mesh"
)

// A record survives an encoding round trip.
func TestRecordCodec(t *testing.T) {
	s := Record{
		Node: "n1", Peers: map[string]bool{"n2": true, "n3": false},
		Hints:       []hint.Stats{{Owner: "n3", Cells: 3, Bytes: 99, Oldest: 1700000000000, Full: true, Stored: 5, Dropped: 2}},
		DownReasons: map[string]string{"n3": mesh.PeerConnecting},
		Status: antientropy.Status{
			Strays: 1, Unsynced: 7, Lag: 90 * time.Second, Pending: 64, Pulled: 32,
			LastFull:        map[string]time.Time{"n2": time.Unix(1700000000, 5).UTC()},
			Exchange:        antientropy.ExchangeStatus{Compared: 1, Differed: 2, Sent: 3, Received: 4, Bytes: 5},
			Scrub:           antientropy.ScrubStatus{Slots: 9, LeavesWrong: 1, RowsDamaged: 2, Last: time.Unix(1700000001, 0).UTC()},
			Tombstones:      tombstone.Status{Collected: 8, Waiting: 2, HeldUp: "n3 is down"},
			BackgroundShare: 0.25, Resyncs: map[string]antientropy.Resync{"n2": {Slots: 9, Done: 4}},
		},
	}
	got, err := DecodeRecord(s.Encode())
	if err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("%+v became %+v, %v", s, got, err)
	}
	if got, err := DecodeRecord([]byte(`{"Node":"n1","Later":{"x":1}}`)); err != nil || got.Node != "n1" {
		t.Errorf("a newer node's status: %+v, %v", got, err)
	}
	if _, err := DecodeRecord([]byte("no status")); !errors.Is(err, wire.ErrMalformed) {
		t.Errorf("want a malformed message, got %v", err)
	}
}

// Other releases read these keys, all on one level. A field of Record that had the name of one of
// antientropy.Status would hide it.
func TestRecordKeys(t *testing.T) {
	var s Record
	s.Resyncs, s.Missed = map[string]antientropy.Resync{"n2": {}}, map[string]time.Duration{"n2": 1}
	var fields map[string]any
	if err := json.Unmarshal(s.Encode(), &fields); err != nil {
		t.Fatal(err)
	}
	const want = "Collect Coming Damage Exchange Handoff Hints History Lag LastFull Missed Node Now Peers Pulled " +
		"Rate Returned Reunions Scrub Slices Stored Strays Takeover Unstepped"
	if got := strings.Join(slices.Sorted(maps.Keys(fields)), " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
