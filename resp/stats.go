package resp

import (
	"sync/atomic"
	"time"
)

// Stats counts what clients did since the server was made.
type Stats struct {
	Connections, Rejected int64 // accepted; refused by the client limit or protected mode
	Clients               int64 // connected now
	Waiting               int64 // of them, those that wait for a key
	Commands, Errors      int64 // carried out for clients; answered with an error
	Hits, Misses          int64 // keys that reads found; keys that they did not find
	BytesIn, BytesOut     int64
	Reads, Writes         int64 // of sockets
	Unread                int64 // bytes that wait now for clients that do not read

	// Rates of the last 1.6 seconds.
	CommandsPerSecond, InPerSecond, OutPerSecond float64

	Channels, Patterns, ShardChannels int // that have subscribers on this node

	Tracking                 int64 // clients that cache keys
	Tracked, Items, Prefixes int   // keys that they may have cached, for how many clients together; prefixes that they listen to
}

type stats struct {
	Waiting                                                                           atomic.Int64 // clients
	Connections, Rejected, Clients, Commands, Errors, Hits, Misses, BytesIn, BytesOut atomic.Int64
	Reads, Writes                                                                     atomic.Int64 // of sockets
	Unread                                                                            atomic.Int64 // bytes that wait for all clients

	rates pace
}

// Reset sets all counts to 0, except that of connected clients.
func (c *stats) Reset() {
	for _, n := range []*atomic.Int64{
		&c.Connections, &c.Rejected, &c.Commands, &c.Errors, &c.Hits, &c.Misses, &c.BytesIn, &c.BytesOut, &c.Reads, &c.Writes,
	} {
		n.Store(0)
	}
}

// AddWrite counts a write of n bytes.
func (c *stats) AddWrite(n int) {
	c.BytesOut.Add(int64(n))
	c.Writes.Add(1)
}

// add counts a client's batch when it has been carried out.
func (c *stats) add(b *batch, commands int) {
	c.rates.sample(c, b.Now)
	c.Commands.Add(int64(commands))
	if b.failed > 0 {
		c.Errors.Add(b.failed)
	}
	if n := b.work.Found; n > 0 {
		c.Hits.Add(n)
	}
	if n := b.work.Missed; n > 0 {
		c.Misses.Add(n)
	}
}

// Stats returns the counts. It may be called from any goroutine.
func (s *Server) Stats() Stats {
	c := &s.stats
	commands, in, out := c.rates.perSecond(c, s.opts.Now().UnixMilli())
	subscribed := s.Hub.Sizes()
	keys, items, prefixes := s.tracked.Sizes()
	return Stats{
		Connections: c.Connections.Load(), Rejected: c.Rejected.Load(), Clients: c.Clients.Load(), Waiting: c.Waiting.Load(),
		Commands: c.Commands.Load(), Errors: c.Errors.Load(),
		Hits: c.Hits.Load(), Misses: c.Misses.Load(),
		BytesIn: c.BytesIn.Load(), BytesOut: c.BytesOut.Load(), Reads: c.Reads.Load(), Writes: c.Writes.Load(), Unread: c.Unread.Load(),
		CommandsPerSecond: commands, InPerSecond: in, OutPerSecond: out,
		Channels: subscribed[plainChannel], Patterns: subscribed[channelPattern], ShardChannels: subscribed[shardChannel],
		Tracking: s.tracking.Load(), Tracked: keys, Items: items, Prefixes: prefixes,
	}
}

// ErrorCodes returns how many replies were errors, by their codes.
func (s *Server) ErrorCodes() map[string]int64 { return s.errors.Counts() }

// ResetStats sets all counts to 0, those of single commands too.
func (s *Server) ResetStats() {
	s.stats.Reset()
	s.errors.Reset()
	for _, r := range s.Table.byName {
		r.Meter.Reset()
	}
}

// A rate is the mean over the last rateWindow, give or take a rateSlice.
const (
	rateSlice  = 100 * time.Millisecond
	rateWindow = 1600 * time.Millisecond
	rateMarks  = 2 * int(rateWindow/rateSlice)
)

// pace remembers the counts at the start of each slice of time in which something was
// counted. From these it tells the rates.
type pace struct {
	last  atomic.Int64 // the latest slice, numbered from 1970 on
	marks [rateMarks]struct{ slice, commands, in, out atomic.Int64 }
}

// sample has to be called before anything is counted. now is in Unix ms.
func (p *pace) sample(c *stats, now int64) {
	slice, last := now/rateSlice.Milliseconds(), p.last.Load()
	if slice == last || !p.last.CompareAndSwap(last, slice) {
		return
	}
	m := &p.marks[uint64(slice)%uint64(rateMarks)]
	m.commands.Store(c.Commands.Load())
	m.in.Store(c.BytesIn.Load())
	m.out.Store(c.BytesOut.Load())
	m.slice.Store(slice)
}

// perSecond returns the rates of commands, and of bytes in and out. now is in Unix ms.
func (p *pace) perSecond(c *stats, now int64) (commands, in, out float64) {
	slice, oldest := now/rateSlice.Milliseconds(), -1
	for i := range p.marks {
		age := slice - p.marks[i].slice.Load()
		if age >= 0 && age <= int64(rateWindow/rateSlice) && (oldest < 0 || age > slice-p.marks[oldest].slice.Load()) {
			oldest = i
		}
	}
	if oldest < 0 {
		return 0, 0, 0
	}
	m := &p.marks[oldest]
	each := func(now, then *atomic.Int64) float64 {
		return float64(max(now.Load()-then.Load(), 0)) / rateWindow.Seconds()
	}
	return each(&c.Commands, &m.commands), each(&c.BytesIn, &m.in), each(&c.BytesOut, &m.out)
}
