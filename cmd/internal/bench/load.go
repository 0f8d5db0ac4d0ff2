package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// load is what clients send as fast as they can. Each load has a table of its own.
type load struct {
	command  string // a key of requests
	pipeline int    // requests that a client sends together
}

func (l load) String() string {
	if l.pipeline == 1 {
		return l.command + ", one at a time"
	}
	return fmt.Sprintf("%s, %d at a time", l.command, l.pipeline)
}

// The keys of a load exist already. There are as many counters as values.
const (
	loadKeys  = 100_000
	loadValue = 100 // bytes
	// loadLimit ends a connection whose server has stopped answering.
	loadLimit = 5 * time.Minute
)

// loadResult is what the clients of a load have measured.
type loadResult struct {
	Times  times         // of each pipeline, in any order
	Failed int           // requests
	Error  string        // one of the error replies
	Took   time.Duration // all together
	Used   time.Duration // processor time of the clients
}

// respServers are servers that speak the Redis protocol. Connections are spread evenly
// over the addresses.
type respServers struct {
	addrs   []string
	clients int
	wait    bool        // WAIT for a replica after each pipeline of writes
	tls     *tls.Config // nil: the ports are plain
}

// keys chooses the keys that a client requests.
type keys struct {
	next func() int
	more func() bool
}

// fill writes every value and every counter once, or more often if some writes fail.
func (s respServers) fill(ctx context.Context) error { return s.write(ctx, "SET", "INCR") }

// write sends each of these writes once for every number.
func (s respServers) write(ctx context.Context, commands ...string) error {
	for _, command := range commands {
		for try := 1; ; try++ {
			a, err := s.writeAll(command)
			if err != nil {
				return err
			}
			if a.Failed == 0 {
				break
			}
			if try == fillTries || ctx.Err() != nil {
				return fmt.Errorf("%d of %d keys were not written: %s", a.Failed, requests[command].numbers, a.Error)
			}
		}
	}
	return nil
}

func (s respServers) writeAll(command string) (loadResult, error) {
	var written atomic.Int64
	numbers := requests[command].numbers
	all := keys{
		next: func() int { return int(written.Add(1)) % numbers },
		more: func() bool { return written.Load() < int64(numbers) },
	}
	return s.run(load{command, 16}, func(int) keys { return all })
}

// repeat sends a request at least n times, for one number after the other. None may fail.
func (s respServers) repeat(l load, n int) error {
	var sent, next atomic.Int64
	a, err := s.run(l, func(int) keys {
		return keys{
			next: func() int { return int(next.Add(1)) % requests[l.command].numbers },
			more: func() bool { return sent.Add(int64(l.pipeline)) < int64(n+l.pipeline) },
		}
	})
	if err == nil && a.Failed > 0 {
		err = fmt.Errorf("%v: %d requests failed: %s", l, a.Failed, a.Error)
	}
	return err
}

func (s respServers) measure(_ context.Context, l load, length time.Duration) (loadResult, error) {
	end := time.Now().Add(length)
	return s.run(l, func(client int) keys {
		rng := rand.New(rand.NewPCG(uint64(end.UnixNano()), uint64(client)))
		return keys{
			next: func() int { return rng.IntN(requests[l.command].numbers) },
			more: func() bool { return time.Now().Before(end) },
		}
	})
}

func (s respServers) run(l load, of func(client int) keys) (sum loadResult, err error) {
	each := make([]loadResult, s.clients)
	began, before := time.Now(), cpuTime(os.Getpid())
	var clients errgroup.Group
	for i := range each {
		clients.Go(func() (err error) {
			conn, err := net.Dial("tcp", s.addrs[i%len(s.addrs)])
			if err != nil {
				return err
			}
			if s.tls != nil {
				conn = tls.Client(conn, s.tls)
			}
			defer conn.Close()
			conn.SetDeadline(began.Add(loadLimit))
			each[i], err = sendLoad(conn, newPipeline(l, s.wait), of(i))
			return err
		})
	}
	err = clients.Wait()
	sum.Took, sum.Used = time.Since(began), cpuTime(os.Getpid())-before
	for _, a := range each {
		sum.Times = append(sum.Times, a.Times...)
		sum.Failed += a.Failed
		if a.Error != "" {
			sum.Error = a.Error
		}
	}
	return sum, err
}

// sendLoad sends pipelines in a closed loop: each one when the previous one is answered.
func sendLoad(conn io.ReadWriter, p pipeline, k keys) (a loadResult, err error) {
	r := bufio.NewReaderSize(conn, 16<<10)
	for k.more() {
		p.choose(k.next)
		began := time.Now()
		if _, err := conn.Write(p.bytes); err != nil {
			return a, err
		}
		for range p.replies {
			err := readReply(r)
			if err == nil {
				continue
			}
			var refused refusal
			if !errors.As(err, &refused) {
				return a, err
			}
			a.Failed++
			a.Error = string(refused)
		}
		a.Times = append(a.Times, time.Since(began))
	}
	return a, nil
}

// refusal is an error reply, or a reply of an unexpected kind.
type refusal string

func (r refusal) Error() string { return string(r) }

// readReply reads one reply, of the kinds that the commands of a load have.
func readReply(r *bufio.Reader) error {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return err
	}
	switch line[0] {
	case '+', ':':
		return nil
	case '-':
		return refusal(line[1 : len(line)-2])
	case '$':
		size, err := strconv.Atoi(string(line[1 : len(line)-2]))
		if err != nil {
			return err
		}
		if size < 0 {
			return refusal("no value")
		}
		_, err = r.Discard(size + 2)
		return err
	case '*':
		n, err := strconv.Atoi(string(line[1 : len(line)-2]))
		for ; n > 0 && err == nil; n-- {
			err = readReply(r)
		}
		return err
	}
	return fmt.Errorf("unexpected reply %q", line)
}

// pipeline is a batch of encoded commands. All keys have the same length, and so have all
// values, so the next batch is made by overwriting them in place.
type pipeline struct {
	bytes   []byte
	keys    []int // where the digits of each key begin
	values  []int // where each value begins
	replies int
}

// keyDigits is how many digits keys have.
const keyDigits = 6

// request is a template for the commands of a load. # stands for the number of a key or field,
// @ for a value. Semicolons separate several commands.
type request struct {
	words   string
	numbers int // how many different keys there are
}

var requests = map[string]request{
	"SET":  {"SET value:# @", loadKeys},
	"GET":  {"GET value:#", loadKeys},
	"INCR": {"INCR count:#", loadKeys},
}

func newPipeline(l load, wait bool) (p pipeline) {
	commands := strings.Split(requests[l.command].words, " ; ")
	for i := range l.pipeline * len(commands) {
		words := strings.Fields(commands[i%len(commands)])
		p.bytes = fmt.Appendf(p.bytes, "*%d\r\n", len(words))
		for _, word := range words {
			if word == "@" {
				p.bytes = fmt.Appendf(p.bytes, "$%d\r\n", loadValue)
				p.values = append(p.values, len(p.bytes))
				p.bytes = fmt.Appendf(p.bytes, "%0*d\r\n", loadValue, 0)
				continue
			}
			before, after, numbered := strings.Cut(word, "#")
			if numbered {
				word = before + strings.Repeat("0", keyDigits) + after
			}
			p.bytes = fmt.Appendf(p.bytes, "$%d\r\n", len(word))
			if numbered {
				p.keys = append(p.keys, len(p.bytes)+len(before))
			}
			p.bytes = append(append(p.bytes, word...), "\r\n"...)
		}
	}
	p.replies = l.pipeline * len(commands)
	if wait && l.command != "GET" {
		p.bytes = append(p.bytes, "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"...)
		p.replies++
	}
	return p
}

// noise is the source of values. It cannot be compressed.
var noise = func() []byte {
	b := make([]byte, 1<<16)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}()

// choose gives each command its next keys, and random values.
func (p pipeline) choose(next func() int) {
	for _, at := range p.values {
		from := rand.IntN(len(noise) - loadValue)
		copy(p.bytes[at:], noise[from:from+loadValue])
	}
	for _, at := range p.keys {
		key := next()
		for digit := at + keyDigits - 1; digit >= at; digit-- {
			p.bytes[digit] = byte('0' + key%10)
			key /= 10
		}
	}
}
