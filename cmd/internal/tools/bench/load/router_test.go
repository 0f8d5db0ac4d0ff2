package load

import (
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type duplex struct {
	io.Reader
	io.Writer
}

func TestCommandsGoToTheMastersOfTheirSlots(t *testing.T) {
	t.Parallel()
	var first, second strings.Builder
	r := router{masters: make([]int, slots), conns: []connection{
		newConnection(duplex{strings.NewReader(":1\r\n"), &first}),
		newConnection(duplex{strings.NewReader("-ERR\r\n:1\r\n"), &second}),
	}}
	r.masters[12182] = 1 // the slot of foo
	var counts Result
	_, err := r.exchange(newPipeline(NewRequest("", "INCR foo ; INCR bar ; INCR foo", 1).Singly(), ""), &counts)
	if err != nil || counts.Failed != 1 || strings.Count(second.String(), "foo") != 2 || first.String() != "*2\r\n$4\r\nINCR\r\n$3\r\nbar\r\n" {
		t.Errorf("%v, %+v, %q, %q", err, counts, &first, &second)
	}
}

func TestLaterCommandsQuoteTheReplies(t *testing.T) {
	t.Parallel()
	var sent strings.Builder
	r := router{conns: []connection{newConnection(duplex{strings.NewReader("*2\r\n$1\r\nx\r\n$3\r\n1-0\r\n:1\r\n"), &sent})}}
	var counts Result
	_, err := r.exchange(newPipeline(NewRequest("", "READ | ACK ^2 now", 1).Singly(), ""), &counts)
	if got := strings.Join(strings.Fields(sent.String()), " "); err != nil || counts.Failed > 0 || got != "*1 $4 READ *3 $3 ACK $3 1-0 $3 now" {
		t.Errorf("%v, %+v, %q", err, counts, got)
	}
}

func TestLastWaitEndsWithTheTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer client.Close()
		go func() {
			_, _ = server.Read(make([]byte, 1<<10))
			_, _ = io.WriteString(server, ":1\r\n") // and no reply to WAIT
		}()
		l, began := Incr.Singly(), time.Now()
		r, err := Servers{Clients: 1, Wait: "WAIT 1 0"}.sendPipelines(router{conns: []connection{newConnection(client)}}, l, atRandom(l), began.Add(time.Second))
		if err != nil || r.Late != 1 || time.Since(began) != time.Second {
			t.Errorf("%v, %+v after %v", err, r, time.Since(began))
		}
	})
}

// stallsOnce is a server whose first reply takes a second.
type stallsOnce struct{ stalled bool }

func (s *stallsOnce) Read(p []byte) (int, error) {
	if !s.stalled {
		s.stalled = true
		time.Sleep(time.Second)
	}
	return copy(p, ":1\r\n"), nil
}

func TestStallDelaysAllRequestsThatWereDue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, to := Load{Request: Incr, Pipeline: 1, Rate: 1000}, router{conns: []connection{newConnection(duplex{new(stallsOnce), io.Discard})}}
		r, err := Servers{Clients: 1}.sendPipelines(to, l, atRandom(l), time.Now().Add(10*time.Second))
		if slices.Sort(r.Times); err != nil || len(r.Times) < 9000 || len(r.Times) > 11000 || r.Times.At(0.99) < time.Second/2 || r.Times.At(0.8) > 0 {
			t.Errorf("%v; %d requests, p80 %v, p99 %v", err, len(r.Times), r.Times.At(0.8), r.Times.At(0.99))
		}
	})
}

func TestStallThatOutlastsTheTurnCountsInFull(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, to := Incr.Singly(), router{conns: []connection{newConnection(duplex{new(stallsOnce), io.Discard})}}
		r, err := Servers{Clients: 1}.sendPipelines(to, l, atRandom(l), time.Now().Add(time.Millisecond))
		if err != nil || r.Late != 1 || !slices.Equal(r.Times, Times{time.Second}) {
			t.Errorf("%v, %+v", err, r)
		}
	})
}

func TestOnlyConfirmedWritesCountInTheRate(t *testing.T) {
	t.Parallel()
	replies := strings.NewReader(":0\r\n:1\r\n" + ":1\r\n:0\r\n" + "-ERR\r\n:0\r\n")
	l, to := Incr.Singly(), router{conns: []connection{newConnection(duplex{replies, io.Discard})}}
	r, err := Servers{Clients: 1, Wait: "WAIT 1 1"}.sendPipelines(to, l, inOrder(l, 3), time.Now().Add(time.Hour))
	if r.Took = time.Second; err != nil || r.Rate(l) != 1 {
		t.Errorf("%v, %+v", err, r)
	}
}
