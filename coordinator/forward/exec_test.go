package forward

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

func drawExec(t *rapid.T) *Exec {
	x := &Exec{
		Proto: rapid.IntRange(2, 3).Draw(t, "proto"),
		Quorum: route.Quorum{
			R:        rapid.IntRange(0, 5).Draw(t, "R"),
			W:        rapid.IntRange(0, ring.MaxN).Draw(t, "W"),
			TwoSites: rapid.Bool().Draw(t, "two sites"),
		},
		Shared: rapid.Bool().Draw(t, "shared"),
	}
	if x.HasEpochs = rapid.Bool().Draw(t, "has epochs"); x.HasEpochs {
		x.Revoked = leadership.Epoch(rapid.Uint64().Draw(t, "revoked"))
	}
	bytes := rapid.SliceOfN(rapid.Byte(), 0, 40)
	if rapid.Bool().Draw(t, "is a request") {
		id := commitpoint.RequestID{Origin: "n1", Time: hlc.Timestamp(rapid.Uint64Min(1).Draw(t, "time")), Nonce: rapid.Uint64().Draw(t, "nonce")}
		x.Request = commitpoint.Request{ID: id, Epoch: leadership.Epoch(rapid.Uint64Min(1).Draw(t, "epoch"))}
		for _, p := range rapid.SliceOfN(rapid.Uint64(), 1, 4).Draw(t, "processes") {
			x.Request.Processes = x.Request.Processes.With(commitpoint.Process(p))
		}
	}
	for range rapid.IntRange(1, 5).Draw(t, "commands") {
		x.Commands = append(x.Commands, Command{
			DB:    rapid.SampledFrom([]uint8{0, 1, 255}).Draw(t, "database"),
			Slot:  uint16(rapid.IntRange(0, ring.Slots-1).Draw(t, "slot")),
			Class: command.Class(rapid.IntRange(0, int(command.RMW)).Draw(t, "class")),
			Args:  rapid.SliceOfN(bytes, 1, 4).Draw(t, "args"),
			Reply: bytes.Draw(t, "reply"),

			HasReceipt: rapid.Bool().Draw(t, "has a receipt"),
		})
	}
	return x
}

// What is encoded is what is decoded, into memory that was used before.
func TestExecCodec(t *testing.T) {
	var got Exec
	var args [][]byte
	rapid.Check(t, func(t *rapid.T) {
		x := drawExec(t)
		var index []int32
		for i := range x.Commands {
			if rapid.Bool().Draw(t, "sent") || i == 0 {
				index = append(index, int32(i))
			}
		}
		b := AppendExec(nil, x, index, 1500*time.Microsecond)
		left, err := DecodeExec(b, &got, &args)
		if err != nil || left != 1500*time.Microsecond || got.Proto != x.Proto || got.Quorum != x.Quorum || got.Shared != x.Shared {
			t.Fatal(left, err, got)
		}
		if got.HasEpochs != x.HasEpochs || got.Revoked != x.Revoked || !reflect.DeepEqual(got.Request, x.Request) {
			t.Fatal(got, x)
		}
		if len(got.Commands) != len(index) {
			t.Fatalf("%d commands of %d", len(got.Commands), len(index))
		}
		for n, i := range index {
			a, b := &got.Commands[n], &x.Commands[i]
			if a.Slot != b.Slot || a.DB != b.DB || a.Class != b.Class || len(a.Args) != len(b.Args) {
				t.Fatal(a, b)
			}
			if a.HasReceipt != (b.HasReceipt && !x.Request.IsZero()) {
				t.Fatal(a, b)
			}
			for j := range a.Args {
				if !bytes.Equal(a.Args[j], b.Args[j]) {
					t.Fatal(a, b)
				}
			}
		}
		cut := rapid.IntRange(0, len(b)-1).Draw(t, "cut")
		if _, err := DecodeExec(b[:cut], &got, &args); err == nil {
			t.Fatalf("%d of %d bytes are enough", cut, len(b))
		}
	})
}

// Replies come back with what became of each command; a reply to a write is
// never left out.
func TestRepliesCodec(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := drawExec(t)
		for i := range x.Commands {
			x.Commands[i].Err = rapid.SampledFrom([]error{nil, nil, nil, route.ErrNotOwner, ring.ErrLoading, errors.New("no")}).Draw(t, "err")
		}
		limit := rapid.IntRange(0, 200).Draw(t, "limit")
		b := AppendReplies(nil, x, limit)
		answered := false
		err := eachReply(b, len(x.Commands), func(i int, st status, body []byte) {
			cmd := &x.Commands[i]
			switch {
			case cmd.Err == route.ErrNotOwner || cmd.Err == ring.ErrLoading:
				answered = answered || st != statusNotStarted
				if st != statusNotStarted {
					t.Fatal(i, st)
				}
			case cmd.Err != nil:
				answered = true
				if st != statusFailed || string(body) != "no" {
					t.Fatal(i, st)
				}
			case st == statusLater:
				if cmd.Class != command.Reading {
					t.Fatal("a write is put off")
				}
			case st != statusReply || !bytes.Equal(body, cmd.Reply):
				t.Fatal(i, st, body)
			default:
				answered = true
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		put := 0
		_ = eachReply(b, len(x.Commands), func(_ int, st status, _ []byte) {
			if st == statusLater {
				put++
			}
		})
		if put == len(x.Commands) {
			t.Fatal("nothing was answered")
		}
		if eachReply(b, len(x.Commands)+1, func(int, status, []byte) { t.Fatal("called") }) == nil {
			t.Fatal("replies to other commands were taken")
		}
	})
}

// The refusal of a request has the leader's last revoked epoch, which the origin needs for the next one.
func TestRepliesToARequest(t *testing.T) {
	x := &Exec{Request: commitpoint.Request{Epoch: 3}, Revoked: 5}
	want := []outcome{{statusInDoubt, nil}, {statusNoReceipt, nil}, {statusFenced, []byte{5}}}
	for _, err := range []error{quorum.ErrInDoubt, quorum.ErrNoReceipt, replica.ErrFenced} {
		x.Commands = append(x.Commands, Command{Class: command.RMW, Err: err})
	}
	err := eachReply(AppendReplies(nil, x, MaxReplyBytes), len(want), func(i int, st status, body []byte) {
		if st != want[i].status || !bytes.Equal(body, want[i].body) {
			t.Errorf("%v is sent as %d %q", x.Commands[i].Err, st, body)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

// Nodes of every release read the wait for a second site from the same bit of W.
func TestQuorumOnTheWire(t *testing.T) {
	x := &Exec{Proto: 2, Quorum: route.Quorum{R: 1, W: 3, TwoSites: true}}
	if got, want := string(AppendExec(nil, x, nil, 0)), "\x01\x02\x01\x23\x00\x00"; got != want {
		t.Errorf("got % x, want % x", got, want)
	}
}

func FuzzExec(f *testing.F) {
	x := &Exec{Proto: 3, Quorum: route.Quorum{R: 2}, Commands: []Command{
		{Slot: 7, Class: command.RMW, Args: [][]byte{[]byte("INCR"), []byte("k")}},
		{Slot: 16383, Args: [][]byte{[]byte("GET"), {}}},
	}}
	f.Add(AppendExec(nil, x, []int32{0, 1}, time.Second))
	f.Add(AppendExec(nil, x, []int32{1}, 0))
	x.Request = commitpoint.Request{ID: commitpoint.RequestID{Origin: "n1", Time: 5}, Epoch: 1, Processes: commitpoint.Processes{}.With(7)}
	x.Commands[0].HasReceipt = true
	f.Add(AppendExec(nil, x, []int32{0, 1}, time.Second))
	f.Add([]byte{1, 2, 0, 0, 0, 255, 255, 3})
	f.Fuzz(func(t *testing.T, b []byte) {
		var x Exec
		var args [][]byte
		left, err := DecodeExec(b, &x, &args)
		if err != nil {
			return
		}
		index := make([]int32, len(x.Commands))
		for i := range index {
			index[i] = int32(i)
		}
		again := AppendExec(nil, &x, index, left)
		var y Exec
		if _, err := DecodeExec(again, &y, new([][]byte)); err != nil || len(y.Commands) != len(x.Commands) {
			t.Fatal(err)
		}
	})
}

func FuzzReplies(f *testing.F) {
	x := &Exec{Commands: []Command{{Reply: []byte("+OK\r\n"), Class: command.Blind}, {Err: route.ErrNotOwner}, {Reply: []byte("$-1\r\n")}}}
	f.Add(AppendReplies(nil, x, 1<<20), 3)
	f.Add(AppendReplies(nil, x, 0), 3)
	f.Fuzz(func(t *testing.T, b []byte, n int) {
		if n < 0 || n > 100 {
			return
		}
		calls := 0
		err := eachReply(b, n, func(i int, st status, _ []byte) {
			if i != calls || st >= statusEnd {
				t.Fatal(i, st)
			}
			calls++
		})
		if err == nil && calls != n || err != nil && calls != 0 {
			t.Fatal(err, calls)
		}
	})
}
