package antientropy

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/dynaring/dynaring/antientropy/tombstone"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/wire"
)

// A status survives an encoding round trip.
func TestStatusCodec(t *testing.T) {
	s := Status{
		Node: "n1", Peers: map[string]bool{"n2": true, "n3": false},
		Hints:  []hint.Stats{{Owner: "n3", Cells: 3, Bytes: 99, Oldest: 1700000000000, Full: true, Stored: 5, Dropped: 2}},
		Strays: 1, Unsynced: 7, Lag: 90 * time.Second, Pending: 64, Pulled: 32,
		LastFull:        map[string]time.Time{"n2": time.Unix(1700000000, 5).UTC()},
		Exchange:        ExchangeStatus{Compared: 1, Differed: 2, Sent: 3, Received: 4, Bytes: 5},
		Scrub:           ScrubStatus{Slots: 9, LeavesWrong: 1, RowsDamaged: 2, Last: time.Unix(1700000001, 0).UTC()},
		Tombstones:      tombstone.Status{Collected: 8, Waiting: 2, HeldUp: "n3 is down"},
		BackgroundShare: 0.25, DownReasons: map[string]string{"n3": PeerConnecting}, Resyncs: map[string]Resync{"n2": {Slots: 9, Done: 4}},
	}
	got, err := DecodeStatus(s.Encode())
	if err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("%+v became %+v, %v", s, got, err)
	}
	if got, err := DecodeStatus([]byte(`{"Node":"n1","Later":{"x":1}}`)); err != nil || got.Node != "n1" {
		t.Errorf("a newer node's status: %+v, %v", got, err)
	}
	if _, err := DecodeStatus([]byte("no status")); !errors.Is(err, wire.ErrMalformed) {
		t.Errorf("want a malformed message, got %v", err)
	}
}
