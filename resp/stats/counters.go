package stats

import "sync/atomic"

// Snapshot is what clients have done since the server was made, or since the last Reset.
type Snapshot struct {
	Connections, Rejected int64 // accepted; refused by the client limit or protected mode
	Clients               int64 // connected now
	Waiting               int64 // of them, blocked on a key or paused
	Commands, Errors      int64 // carried out for clients; answered with an error
	NoQuorum              int64 // of those errors, the replies with the code NOQUORUM
	Hits, Misses          int64 // keys that reads found; keys that they did not find
	Evicted               int64 // keys, in the slots that this node leads
	BytesIn, BytesOut     int64
	Reads, Writes         int64 // of sockets
	CutOff                int64 // clients that were disconnected for a limit on their output
	MemoryRefusals        int64 // commands that have needed more than --request-memory
	Unread                int64 // bytes in the clients' output queues now

	Denied [DenialReasons]int64 // failed logins, and commands without permission

	// Rates of the last 1.6 seconds.
	CommandsPerSecond, InPerSecond, OutPerSecond float64

	Channels, Patterns, ShardChannels int // that have subscribers on this node

	Tracking                 int64 // clients with CLIENT TRACKING on
	Tracked, Items, Prefixes int   // in the tracking table: keys; pairs of a key and a client; prefixes
}

// Counters count what all clients of a server do. Snapshot says what each of them counts.
type Counters struct {
	Connections, Rejected atomic.Int64
	Clients, Waiting      atomic.Int64
	Commands, Errors      atomic.Int64
	NoQuorum              atomic.Int64
	Hits, Misses          atomic.Int64
	Evicted               atomic.Int64
	BytesIn, BytesOut     atomic.Int64
	Reads, Writes         atomic.Int64
	CutOff                atomic.Int64
	MemoryRefusals        atomic.Int64
	Unread                atomic.Int64

	rates rates
}

// Reset sets the counters to 0. The gauges Clients, Waiting and Unread stay.
func (c *Counters) Reset() {
	for _, n := range []*atomic.Int64{
		&c.Connections, &c.Rejected, &c.Commands, &c.Errors, &c.Hits, &c.Misses, &c.BytesIn, &c.BytesOut, &c.Reads, &c.Writes,
		&c.CutOff, &c.MemoryRefusals, &c.Evicted, &c.NoQuorum,
	} {
		n.Store(0)
	}
}

// AddWrite counts a write of n bytes.
func (c *Counters) AddWrite(n int) {
	c.BytesOut.Add(int64(n))
	c.Writes.Add(1)
}

// AddBatch counts a client's batch of commands when it has been carried out. now is in Unix ms.
func (c *Counters) AddBatch(now, commands, failed, hits, misses int64) {
	c.rates.sample(c, now)
	c.Commands.Add(commands)
	if failed > 0 {
		c.Errors.Add(failed)
	}
	if hits > 0 {
		c.Hits.Add(hits)
	}
	if misses > 0 {
		c.Misses.Add(misses)
	}
}

// Snapshot returns the counts; those of subscriptions, tracking and denials are left at 0. now is in Unix ms.
func (c *Counters) Snapshot(now int64) Snapshot {
	commands, in, out := c.rates.perSecond(c, now)
	return Snapshot{
		Connections: c.Connections.Load(), Rejected: c.Rejected.Load(), Clients: c.Clients.Load(), Waiting: c.Waiting.Load(),
		Commands: c.Commands.Load(), Errors: c.Errors.Load(), NoQuorum: c.NoQuorum.Load(),
		Hits: c.Hits.Load(), Misses: c.Misses.Load(), Evicted: c.Evicted.Load(),
		BytesIn: c.BytesIn.Load(), BytesOut: c.BytesOut.Load(), Reads: c.Reads.Load(), Writes: c.Writes.Load(), Unread: c.Unread.Load(),
		CutOff: c.CutOff.Load(), MemoryRefusals: c.MemoryRefusals.Load(),
		CommandsPerSecond: commands, InPerSecond: in, OutPerSecond: out,
	}
}
