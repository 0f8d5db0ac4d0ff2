package lua

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/storage/testenv"
)

// TestLikeRedis runs the scripts of testdata in this engine and in a real redis-server, for clients
// of both protocols. A line is a script, and indented lines belong to the one before. It is called with
// the keys k1 and k2 and the arguments a1, 22 and "". After "--~ reason" the next reply may differ.
// In functions.lua each script is a library, whose functions the lines with FCALL call.
func TestLikeRedis(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	real := startRedis(t)
	ours := serve(t, startRedis(t))
	files, err := filepath.Glob("testdata/*.lua")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		s := readScripts(t, file)
		for _, proto := range []int{2, 3} {
			diffs, err := fidelity.Compare(dial(real), dial(ours), s, proto)
			if err != nil {
				t.Errorf("%s: %v", file, err)
			}
			for _, d := range diffs {
				t.Error(d)
			}
		}
	}
}

func dial(socket string) fidelity.Dial {
	return func() (net.Conn, error) { return net.Dial("unix", socket) }
}

func readScripts(t *testing.T, file string) *fidelity.Script {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s := &fidelity.Script{File: filepath.Base(file)}
	differs := ""
	for i, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		reason, isMark := strings.CutPrefix(line, "--~ ")
		switch {
		case isMark:
			differs = reason
		case line == "" || strings.HasPrefix(line, "--"):
		case line[0] == ' ' || line[0] == '\t':
			last := &s.Steps[len(s.Steps)-1]
			text := &last.Args[1]
			if string(*text) == "LOAD" {
				text = &last.Args[2]
			}
			*text = append(append(*text, '\n'), line...)
			last.Text = string(*text)
		default:
			args := command("EVAL", line, "2", "k1", "k2", "a1", "22", "")
			if name, ok := strings.CutPrefix(line, "FCALL "); ok {
				args = append(command("FCALL", name), args[2:]...)
			} else if filepath.Base(file) == "functions.lua" {
				s.Steps = append(s.Steps, fidelity.Step{Line: i + 1, Text: line, Args: command("FUNCTION", "FLUSH")})
				args = command("FUNCTION", "LOAD", line)
			}
			s.Steps = append(s.Steps, fidelity.Step{Line: i + 1, Text: line, Args: args, Differs: differs})
			differs = ""
		}
	}
	return s
}

func command(words ...string) (args [][]byte) {
	for _, w := range words {
		args = append(args, []byte(w))
	}
	return args
}

// serve starts a server that runs scripts with this package, and everything else in a redis-server.
func serve(t *testing.T, redis string) (socket string) {
	socket = filepath.Join(testenv.SocketDir(t), "ours.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	e := newEngine(DefaultMemory)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go talk(t, e, c, redis)
		}
	}()
	return socket
}

func talk(t *testing.T, e *Engine, c net.Conn, redis string) {
	defer c.Close()
	r := bufio.NewReader(c)
	back := &backing{conns: map[int]*peer{}, socket: redis}
	defer back.close()
	proto := 2
	functions := map[string]*Function{}
	for {
		raw, err := fidelity.ReadReply(r)
		if err != nil {
			return
		}
		args := words(raw)
		var reply []byte
		var keys [][]byte
		if name := string(args[0]); name == "EVAL" || name == "FCALL" {
			n, _ := strconv.Atoi(string(args[2]))
			keys, args = args[3:n+3], append(args[:3:3], args[n+3:]...)
		}
		switch strings.ToUpper(string(args[0])) {
		case "HELLO":
			proto, _ = strconv.Atoi(string(args[1]))
			reply = []byte("+OK\r\n")
		case "QUIT":
			c.Write([]byte("+OK\r\n"))
			return
		case "EVAL":
			s, err := e.Compile(t.Context(), string(args[1]))
			if err != nil {
				reply = fmt.Appendf(nil, "-%s\r\n", err)
				break
			}
			if reply, err = e.Run(t.Context(), s, keys, args[3:], proto, back); err != nil {
				reply = fmt.Appendf(nil, "-ERR %s\r\n", err)
			}
		case "FCALL":
			f := functions[string(args[1])]
			if f == nil {
				reply = []byte("-ERR Function not found\r\n")
			} else if reply, err = e.Call(t.Context(), f, keys, args[3:], proto, back); err != nil {
				reply = fmt.Appendf(nil, "-ERR %s\r\n", err)
			}
		case "FUNCTION":
			clear(functions)
			reply = []byte("+OK\r\n")
			if string(args[1]) == "LOAD" {
				l, err := e.Load(t.Context(), string(args[2]), back)
				if err != nil {
					reply = fmt.Appendf(nil, "-%s\r\n", err)
					break
				}
				reply = fmt.Appendf(nil, "$%d\r\n%s\r\n", len(l.Name), l.Name)
				for _, f := range l.Functions {
					functions[f.Name] = f
				}
			}
		default:
			reply = back.Do(proto, args)
		}
		c.Write(reply)
	}
}

// words returns the arguments of an encoded command.
func words(raw []byte) (args [][]byte) {
	_, rest, _ := bytes.Cut(raw, []byte("\r\n"))
	for len(rest) > 0 {
		line, after, _ := bytes.Cut(rest, []byte("\r\n"))
		n, _ := strconv.Atoi(string(line[1:]))
		args = append(args, after[:n])
		rest = after[n+2:]
	}
	return args
}

// backing is a Caller whose commands run in a redis-server. It has a connection for each protocol.
type backing struct {
	socket string
	conns  map[int]*peer
}

type peer struct {
	net.Conn
	*bufio.Reader
}

func (b *backing) close() {
	for _, c := range b.conns {
		c.Close()
	}
}

func (b *backing) conn(proto int) *peer {
	if c := b.conns[proto]; c != nil {
		return c
	}
	c, err := net.Dial("unix", b.socket)
	if err != nil {
		panic(err)
	}
	p := &peer{c, bufio.NewReader(c)}
	b.conns[proto] = p
	b.Do(proto, command("HELLO", strconv.Itoa(proto)))
	return p
}

func (b *backing) Do(proto int, args [][]byte) []byte {
	out := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, a := range args {
		out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(a), a)
	}
	c := b.conn(proto)
	c.Write(out)
	reply, err := fidelity.ReadReply(c.Reader)
	if err != nil {
		panic(err)
	}
	switch { // as package resp will say it
	case bytes.HasPrefix(reply, []byte("-ERR unknown command")):
		return []byte("-ERR Unknown Redis command called from script\r\n")
	case bytes.HasPrefix(reply, []byte("-ERR wrong number of arguments")):
		return []byte("-ERR Wrong number of args calling Redis command from script\r\n")
	}
	return reply
}

func (b *backing) Poll() error { return nil }

func (b *backing) Allows(args [][]byte) (allowed, known bool) {
	return true, !bytes.HasPrefix(b.Do(2, args), []byte("-ERR Unknown"))
}

func (b *backing) Log(int, string) {}
