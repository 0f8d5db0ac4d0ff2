package load

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"
)

const slots = 16384

// router is the connections of one client.
type router struct {
	conns   []connection
	masters []int     // the connection of each slot; nil: there is only one
	end     time.Time // of the turn
}

// connection has one server's share of a pipeline.
type connection struct {
	w       io.Writer
	r       *bufio.Reader
	out     []byte
	replies int
}

func newConnection(c io.ReadWriter) connection {
	return connection{w: c, r: bufio.NewReaderSize(c, 16<<10)}
}

// exchange sends a pipeline to all its servers at once, reads their replies, and counts the refusals.
// confirmed is false if the pipeline's WAIT has timed out.
func (r router) exchange(p pipeline, counts *Result) (confirmed bool, err error) {
	var quotable [][]byte
	for i, at := range p.commands {
		if at.follows {
			if quotable, err = r.roundTrip(p, counts); err != nil {
				return false, err
			}
		}
		c := &r.conns[0]
		if r.masters != nil {
			c = &r.conns[r.masters[slotOf(p.bytes[at.key.from:at.key.to])]]
		}
		if c.queue(p, at, quotable); !p.waits || i < len(p.commands)-1 {
			c.replies++
		}
	}
	if _, err := r.roundTrip(p, counts); err != nil || !p.waits {
		return err == nil, err
	}
	return r.conns[0].awaitReplica(r.end, counts)
}

// queue adds a command to the connection's share. A string that the replies lack is quoted as an empty one.
func (c *connection) queue(p pipeline, at command, quotable [][]byte) {
	if at.quote > 0 {
		var quoted []byte
		if at.quote <= len(quotable) {
			quoted = quotable[at.quote-1]
		}
		c.out = fmt.Appendf(append(c.out, p.bytes[at.from:at.quoteAt]...), "$%d\r\n%s\r\n", len(quoted), quoted)
		at.from = at.quoteAt
	}
	c.out = append(c.out, p.bytes[at.from:at.to]...)
}

// roundTrip sends what is queued, and reads the replies. It returns their strings if the pipeline quotes any.
func (r router) roundTrip(p pipeline, counts *Result) (quotable [][]byte, _ error) {
	for _, c := range r.conns {
		if c.replies == 0 {
			continue
		}
		if _, err := c.w.Write(c.out); err != nil {
			return nil, err
		}
	}
	replies := replyReader{mayMiss: p.mayMiss, keeps: p.quotes}
	for i := range r.conns {
		c := &r.conns[i]
		for c.out = c.out[:0]; c.replies > 0; c.replies-- {
			if err := counts.countRefusal(replies.read(c.r)); err != nil {
				return nil, err
			}
		}
	}
	return replies.strings, nil
}

// awaitReplica reads the reply to a WAIT, but not beyond the end of the turn: the last one can take a second,
// as no later write makes the replica answer.
func (c *connection) awaitReplica(end time.Time, counts *Result) (confirmed bool, _ error) {
	if conn, ok := c.w.(net.Conn); ok {
		conn.SetReadDeadline(end)
		defer conn.SetReadDeadline(end.Add(runLimit))
	}
	replicas, err := c.r.Peek(2)
	if confirmed = string(replicas) != ":0"; err == nil {
		err = counts.countRefusal(new(replyReader).read(c.r))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return false, nil
	}
	return confirmed, err
}

// findMasters returns the index in s.Addrs of each slot's master, or nil for plain clients.
func (s Servers) findMasters(ctx context.Context) ([]int, error) {
	if !s.Cluster {
		return nil, nil
	}
	c := PatientClient(s.Addrs[0])
	defer c.Close()
	shards, err := c.ClusterShards(ctx).Result()
	masters := make([]int, slots)
	for _, shard := range shards {
		addr := fmt.Sprint(shard.Nodes[0].Endpoint, ":", shard.Nodes[0].Port)
		master := slices.Index(s.Addrs, addr)
		if master < 0 || shard.Nodes[0].Role != "master" {
			return nil, fmt.Errorf("%s is no master among %v", addr, s.Addrs)
		}
		for _, r := range shard.Slots {
			for slot := r.Start; slot <= r.End; slot++ {
				masters[slot] = master
			}
		}
	}
	return masters, err
}

// slotOf returns the slot of a key without a hash tag, by CRC-16/XMODEM.
func slotOf(key []byte) int {
	var crc uint16
	for _, b := range key {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ 0x1021*(crc>>15)
		}
	}
	return int(crc % slots)
}
