package latency

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

const delay = 40 * time.Millisecond

func TestManyWritesTakeOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() { io.Copy(far, far); far.Close() }()
		c, began := Add(near, delay), time.Now()
		var sent []byte
		for i := range 1000 {
			message := bytes.Repeat([]byte{byte(i)}, 10*i)
			if _, err := c.Write(message); err != nil {
				t.Fatal(err)
			}
			sent = append(sent, message...)
		}
		echo := make([]byte, len(sent))
		if _, err := io.ReadFull(c, echo); err != nil || !bytes.Equal(echo, sent) || time.Since(began) != 2*delay {
			t.Errorf("the echo differs, or took %v: %v", time.Since(began), err)
		}
		c.Close()
		time.Sleep(3 * delay) // synctest fails if a goroutine is left
	})
}

func TestCloseFollowsTheLastBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := Add(near, delay)
		c.Write([]byte("bye"))
		c.Close()
		if got, err := io.ReadAll(far); string(got) != "bye" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
		time.Sleep(2 * delay)
	})
}

func TestAReceiverThatHangsKeepsNoGoroutine(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		near, _ := net.Pipe()
		c := Add(near, delay)
		c.Write([]byte("unread"))
		c.Close()
		time.Sleep(linger + 3*delay)
	})
}
