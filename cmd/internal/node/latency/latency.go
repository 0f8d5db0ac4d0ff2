package latency

import (
	"bytes"
	"net"
	"sync"
	"time"
)

const (
	// A direction has at most maxChunks reads of chunkBytes under way, as TCP has a window.
	chunkBytes = 16 << 10
	maxChunks  = 2048
	// linger is how long the last bytes of a closed connection wait for a receiver that does not read.
	linger = 10 * time.Second
)

// conn is one end of a pipe whose other end is relayed to and from the real connection.
type conn struct {
	net.Conn
	real net.Conn
}

func (c conn) LocalAddr() net.Addr  { return c.real.LocalAddr() }
func (c conn) RemoteAddr() net.Addr { return c.real.RemoteAddr() }

// Add returns c with a one-way delay. As with a socket, Close returns at once, and what was written is
// still delivered: the goroutines that do so end by themselves, within the delay and linger.
func Add(c net.Conn, delay time.Duration) net.Conn {
	outer, inner := net.Pipe()
	go relay(c, inner, delay)
	go relay(inner, c, delay)
	return conn{outer, c}
}

// chunk is the bytes of one read; none for the end of the stream.
type chunk struct {
	bytes []byte
	due   time.Time
}

// relay copies from src to dst with a delay, and closes dst when either has ended.
func relay(dst, src net.Conn, delay time.Duration) {
	underWay := make(chan chunk, maxChunks)
	var reader sync.WaitGroup
	defer reader.Wait()
	reader.Go(func() {
		defer close(underWay)
		for buf := make([]byte, chunkBytes); ; {
			n, err := src.Read(buf)
			underWay <- chunk{bytes.Clone(buf[:n]), time.Now().Add(delay)}
			if err != nil {
				_ = dst.SetWriteDeadline(time.Now().Add(delay + linger)) // it may be closed already
				return
			}
		}
	})
	defer dst.Close()
	for c := range underWay {
		time.Sleep(time.Until(c.due))
		if len(c.bytes) > 0 {
			_, _ = dst.Write(c.bytes) // if dst has failed, the relay from dst ends src
		}
	}
}
