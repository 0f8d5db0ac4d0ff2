package fidelity

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"time"
)

const (
	// patience is how long one script may take.
	patience = 60 * time.Second
	// leaving is how long a server may take to forget the subscribers of earlier scripts.
	leaving = 2 * time.Second
	// silence is how long a step without a command waits for a reply or push.
	silence = 4 * time.Second
)

// Dial opens a connection to a server.
type Dial func() (net.Conn, error)

// Talk sends a script to a server, in RESP2 or RESP3, and returns the replies in order. If
// the steps name connections, there is exactly one reply for each step. If not, the script
// is one pipeline, and Talk returns all that the server has sent.
func Talk(dial Dial, s *Script, proto int) ([][]byte, error) {
	if err := empty(dial, s.Password); err != nil {
		return nil, fmt.Errorf("emptying the keyspace: %w", err)
	}
	if s.Steps[0].Conn == "" {
		return pipeline(dial, s, proto)
	}
	return lockstep(dial, s, proto)
}

// empty deletes all keys, and waits until the subscribers of earlier scripts are gone.
func empty(dial Dial, password string) error {
	var in []byte
	if password != "" {
		in = appendCommand(in, [][]byte{[]byte("AUTH"), []byte(password)})
	}
	replies, err := exchange(dial, appendCommand(in, [][]byte{[]byte("FLUSHALL")}))
	if s := time.Now(); err == nil {
		for time.Since(s) < leaving && others(dial, in) {
			time.Sleep(5 * time.Millisecond)
		}
	}
	if n := len(replies); err == nil && (n < 2 || string(replies[n-2]) != "+OK\r\n") {
		err = fmt.Errorf("%q", replies)
	}
	return err
}

// others reports whether a server still lists subscribers of earlier scripts.
func others(dial Dial, auth []byte) bool {
	in := appendCommand(auth, [][]byte{[]byte("CLIENT"), []byte("LIST"), []byte("TYPE"), []byte("pubsub")})
	replies, err := exchange(dial, in)
	n := len(replies)
	return err == nil && n > 1 && bytes.Contains(replies[n-2], []byte("addr="))
}

// hello returns the command that switches a new connection to the protocol, nil for RESP2.
func hello(proto int) []byte {
	if proto == 2 {
		return nil
	}
	return appendCommand(nil, [][]byte{[]byte("HELLO"), strconv.AppendInt(nil, int64(proto), 10)})
}

func pipeline(dial Dial, s *Script, proto int) ([][]byte, error) {
	replies, err := exchange(dial, append(hello(proto), Encode(s.Steps)...))
	if proto != 2 && len(replies) > 0 {
		replies = replies[1:] // without the reply to HELLO
	}
	return replies, err
}

// Encode returns the commands of steps as a client sends them.
func Encode(steps []Step) (pipeline []byte) {
	for _, step := range steps {
		pipeline = appendCommand(pipeline, step.Args)
	}
	return pipeline
}

// quit is the last command on a connection. If a client closed its side without QUIT,
// redis-server would drop the replies that it has not sent yet.
var quit = [][]byte{[]byte("QUIT")}

// exchange sends commands, and then QUIT, on a new connection, and returns all replies.
func exchange(dial Dial, in []byte) (replies [][]byte, err error) {
	c, err := dial()
	if err != nil {
		return nil, err
	}
	c.SetDeadline(time.Now().Add(patience))
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		c.Write(appendCommand(in, quit)) // if this fails, replies will be missing
	}()
	defer func() {
		c.Close()
		<-sent
	}()
	for r := bufio.NewReader(c); ; {
		reply, err := ReadReply(r)
		if len(reply) == 0 && (errors.Is(err, io.EOF) || closed(err)) {
			return replies, nil
		}
		if err != nil {
			return replies, err
		}
		replies = append(replies, reply)
	}
}

// closed reports whether an error means that the server has closed the connection before it
// read everything.
func closed(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && !op.Timeout()
}

// conn is one of a script's connections.
type conn struct {
	net.Conn
	r *bufio.Reader
}

// waits matches the line of a client that waits in CLIENT LIST.
var waits = regexp.MustCompile(` flags=\w*b`)

// wait sends a command, and returns when the server shows that the client waits.
func (c *conn) wait(dial Dial, args [][]byte) error {
	c.Write(appendCommand(nil, [][]byte{[]byte("CLIENT"), []byte("ID")}))
	id, err := ReadReply(c.r)
	if err != nil {
		return err
	}
	c.Write(appendCommand(nil, args))
	ask := appendCommand(nil, [][]byte{[]byte("CLIENT"), []byte("LIST"), []byte("ID"), bytes.TrimSpace(id[1:])})
	for began := time.Now(); time.Since(began) < silence; time.Sleep(5 * time.Millisecond) {
		if replies, err := exchange(dial, ask); err != nil || len(replies) > 0 && waits.Match(replies[0]) {
			return err
		}
	}
	return fmt.Errorf("the client of %s does not wait", bytes.Join(args, []byte(" ")))
}

func lockstep(dial Dial, s *Script, proto int) (replies [][]byte, err error) {
	conns := map[string]conn{}
	defer func() {
		for _, c := range conns {
			c.Close()
		}
	}()
	until := time.Now().Add(patience)
	for _, step := range s.Steps {
		c, ok := conns[step.Conn]
		if !ok {
			if c.Conn, err = dial(); err != nil {
				return replies, err
			}
			c.r = bufio.NewReader(c.Conn)
			conns[step.Conn] = c
			if first := hello(proto); first != nil {
				c.SetDeadline(until)
				c.Write(first)
				if _, err := ReadReply(c.r); err != nil {
					return replies, err
				}
			}
		}
		c.SetDeadline(until)
		if step.Waits {
			if err := c.wait(dial, step.Args); err != nil {
				return replies, err
			}
			replies = append(replies, []byte("(waits)"))
			continue
		}
		if step.Args != nil {
			c.Write(appendCommand(nil, step.Args)) // if this fails, there will be no reply
		} else {
			c.SetDeadline(time.Now().Add(silence))
		}
		reply, err := ReadReply(c.r)
		switch {
		case len(reply) > 0 && err == nil:
		case errors.Is(err, io.EOF) || closed(err):
			reply = []byte("(closed)")
		default:
			reply = []byte("(silence)")
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

func appendCommand(dst []byte, args [][]byte) []byte {
	dst = fmt.Appendf(dst, "*%d\r\n", len(args))
	for _, a := range args {
		dst = fmt.Appendf(dst, "$%d\r\n", len(a))
		dst = append(append(dst, a...), '\r', '\n')
	}
	return dst
}

// ReadReply reads one whole reply of RESP2 or RESP3, with its header.
func ReadReply(r *bufio.Reader) ([]byte, error) {
	line, err := r.ReadBytes('\n')
	if err != nil {
		return line, err
	}
	if len(line) < 3 || !bytes.HasSuffix(line, []byte("\r\n")) {
		return line, fmt.Errorf("malformed reply %.40q", line)
	}
	n, errSize := strconv.Atoi(string(line[1 : len(line)-2]))
	switch line[0] {
	case '+', '-', ':', '_', ',', '#', '(':
		return line, nil
	case '$', '=', '*', '~', '%', '>', '|':
	default:
		return line, fmt.Errorf("malformed reply %.40q", line)
	}
	switch {
	case errSize != nil:
		return line, fmt.Errorf("malformed reply %.40q", line)
	case n < 0:
		return line, nil
	case line[0] == '$' || line[0] == '=':
		from := len(line)
		line = append(line, make([]byte, n+2)...)
		_, err := io.ReadFull(r, line[from:])
		return line, err
	case line[0] == '%' || line[0] == '|':
		n *= 2
	}
	if line[0] == '|' {
		n++ // an attribute is followed by the reply that it belongs to
	}
	for range n {
		part, err := ReadReply(r)
		line = append(line, part...)
		if err != nil {
			return line, err
		}
	}
	return line, nil
}
