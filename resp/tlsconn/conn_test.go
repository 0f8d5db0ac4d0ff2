package tlsconn

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// patience bounds every wait for something that must happen.
const patience = time.Minute

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// port is a TLS port on loopback, and its log.
type port struct {
	t   *testing.T
	ln  *Listener
	log bytes.Buffer
}

func openPort(t *testing.T) *port {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, public, key))
	config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	p := &port{t: t}
	p.ln = NewListener(must(net.Listen("tcp", "127.0.0.1:0")), func() *tls.Config { return config }, slog.New(slog.NewTextHandler(&p.log, nil)))
	t.Cleanup(func() { p.ln.Close() })
	return p
}

// dial returns both ends of a connection, before the handshake.
func (p *port) dial() (server *Conn, socket net.Conn) {
	socket = must(net.Dial("tcp", p.ln.Addr().String()))
	server = must(p.ln.Accept()).(*Conn)
	for _, c := range []net.Conn{server, socket} {
		c.SetDeadline(time.Now().Add(patience))
		p.t.Cleanup(func() { c.Close() })
	}
	return server, socket
}

// connect returns both ends of a connection, after the handshake.
func connect(t *testing.T) (server *Conn, client *tls.Conn) {
	server, socket := openPort(t).dial()
	client = tls.Client(socket, &tls.Config{InsecureSkipVerify: true})
	done := make(chan error)
	go func() { done <- client.Handshake() }()
	if err := errors.Join(server.Handshake(), <-done); err != nil {
		t.Fatal(err)
	}
	return server, client
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: not after %v", what, patience)
		}
	}
}

// fill writes until the kernel takes no more, and returns what is left.
func fill(t *testing.T, c *Conn, p []byte) (rest []byte) {
	t.Helper()
	if rest = p[must(c.TryWrite(p)):]; len(rest) == 0 {
		t.Fatalf("the kernel has taken all %d bytes", len(p))
	}
	return rest
}

// Writes that are cut short in either way, and continued, leave the stream intact.
func TestInterruptedWritesGoOn(t *testing.T) {
	t.Parallel()
	server, client := connect(t)
	sent := make([]byte, 48<<20)
	rand.Read(sent)
	rest := fill(t, server, sent)
	server.SetWriteDeadline(time.Now().Add(time.Millisecond))
	n, err := server.Write(rest)
	if rest = rest[n:]; !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a write to a client that does not read: %v", err)
	}
	received := make(chan []byte)
	go func() { received <- must(io.ReadAll(client)) }()
	for i := 0; len(rest) > 0; i++ {
		write := []func([]byte) (int, error){server.TryWrite, server.Write}[i%2]
		server.SetWriteDeadline(time.Now().Add(time.Duration(i%5) * time.Millisecond))
		n, err := write(rest[:min(len(rest), 1<<(i%21))])
		if rest = rest[n:]; err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
	}
	server.Close()
	if got := <-received; !bytes.Equal(got, sent) {
		t.Errorf("the client has read %d bytes, which are not the %d that were sent", len(got), len(sent))
	}
}

// Close ends a write that waits for the client, and does not wait for it.
func TestCloseDoesNotWait(t *testing.T) {
	t.Parallel()
	server, _ := connect(t)
	rest := fill(t, server, make([]byte, 48<<20))
	ended := make(chan error)
	go func() {
		_, err := server.Write(rest)
		ended <- err
	}()
	server.Close()
	if err := <-ended; !errors.Is(err, net.ErrClosed) {
		t.Errorf("the write ends with %v", err)
	}
}

func TestCloseNotifiesTheClient(t *testing.T) {
	t.Parallel()
	server, client := connect(t)
	if err := server.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if alert := must(io.ReadAll(client.NetConn())); len(alert) == 0 {
		t.Error("the socket ends without close_notify")
	}
	must(client.Write([]byte("x")))
	if n, err := server.Read(make([]byte, 2)); n != 1 || err != nil {
		t.Errorf("after CloseWrite the server reads %d bytes, %v", n, err)
	}
}

// corked is a socket that gathers what is written.
type corked struct {
	net.Conn
	held *bytes.Buffer // nil: writes go through
}

func (c *corked) Write(p []byte) (int, error) {
	if c.held == nil {
		return c.Conn.Write(p)
	}
	return c.held.Write(p)
}

// A client may send a record for each command of a pipeline.
func TestReadGathersRecords(t *testing.T) {
	t.Parallel()
	server, socket := openPort(t).dial()
	below := &corked{Conn: socket}
	client := tls.Client(below, &tls.Config{InsecureSkipVerify: true})
	const command, commands = "PING\r\n", 200
	go func() {
		client.Handshake()
		below.held = new(bytes.Buffer)
		for range commands {
			io.WriteString(client, command)
		}
		below.held.WriteTo(socket)
	}()
	eventually(t, "the records arrive", func() bool { return server.Handshake() == nil && server.HasInput() })
	buf := make([]byte, 2*commands*len(command))
	if got := string(buf[:must(server.Read(buf))]); got != strings.Repeat(command, commands) {
		t.Errorf("one read returns %d of %d commands", strings.Count(got, command), commands)
	}
}

// HasInput and HungUp see through the records, also when the deadline has passed, and lose nothing.
func TestInputIsSeen(t *testing.T) {
	t.Parallel()
	for name, hangUp := range map[string]func(*tls.Conn) error{
		"close_notify": (*tls.Conn).CloseWrite, "a closed socket": func(c *tls.Conn) error { return c.NetConn().Close() },
	} {
		server, client := connect(t)
		server.SetReadDeadline(time.Unix(1, 0))
		if _, err := server.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || server.HasInput() || server.HungUp() {
			t.Fatalf("%s: an idle connection: %v, input %v, hung up %v", name, err, server.HasInput(), server.HungUp())
		}
		must(client.Write([]byte("ab")))
		if err := hangUp(client); err != nil {
			t.Fatal(err)
		}
		for _, want := range []byte("ab") {
			eventually(t, name+": there is input", server.HasInput)
			var got [1]byte
			if gone := server.HungUp(); gone || must(server.Read(got[:])) != 1 || got[0] != want {
				t.Errorf("%s: hung up %v, read %q, want %q", name, gone, got, want)
			}
		}
		eventually(t, name+": the client has hung up", server.HungUp)
	}
}

// A client without TLS is told so at once. The log says it once, and is silent on health checks.
func TestPlainTextIsRefused(t *testing.T) {
	t.Parallel()
	p := openPort(t)
	for range 3 {
		server, socket := p.dial()
		must(io.WriteString(socket, "PING\r\n"))
		if _, err := server.Read(make([]byte, 1)); err == nil {
			t.Fatal("plain text is read")
		}
		if got := must(bufio.NewReader(socket).ReadString('\n')); got != plainTextReply {
			t.Errorf("the client reads %q", got)
		}
	}
	server, socket := p.dial()
	if socket.Close(); server.Handshake() == nil {
		t.Fatal("a handshake without a client succeeds")
	}
	if got := p.log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, plainTextOnTLS) {
		t.Errorf("the log says %s", got)
	}
}

func TestHandshakeIsBounded(t *testing.T) {
	t.Parallel()
	server, socket := openPort(t).dial()
	record := append([]byte{0x16, 3, 1, 0x40, 0}, make([]byte, 0x4000)...)
	copy(record[5:], []byte{1, 0, 0xff, 0xff}) // begins a ClientHello of 64 KiB
	go socket.Write(bytes.Repeat(record, 3))
	if err := server.Handshake(); !errors.Is(err, errLongHandshake) {
		t.Errorf("the handshake ends with %v", err)
	}
}

// Handshakes that have failed, have succeeded or wait for their client hold no permit, and no more
// compute at a time than there are permits.
func TestHandshakesShareTheProcessors(t *testing.T) {
	t.Parallel()
	p := openPort(t)
	permits := cap(p.ln.computing)
	var computing atomic.Int32
	config := p.ln.config()
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		defer computing.Add(-1)
		if n := int(computing.Add(1)); n > permits {
			t.Errorf("%d handshakes compute at once, with %d permits", n, permits)
		}
		time.Sleep(10 * time.Millisecond)
		return nil, nil
	}
	var stalled, finishing sync.WaitGroup
	t.Cleanup(stalled.Wait)
	for range permits + 1 {
		server, socket := p.dial()
		io.WriteString(socket, "\x16\x03\x01")
		stalled.Go(func() { server.Handshake() })

		broken, socket := p.dial()
		io.WriteString(socket, "PING\r\n")
		if broken.Handshake() == nil {
			t.Error("plain text passes as a handshake")
		}
	}
	var servers []*Conn
	for range 3 * permits {
		server, socket := p.dial()
		servers = append(servers, server)
		finishing.Go(func() { tls.Client(socket, &tls.Config{InsecureSkipVerify: true}).Handshake() })
	}
	for _, server := range servers {
		finishing.Go(func() {
			if err := server.Handshake(); err != nil {
				t.Error(err)
			}
		})
	}
	finishing.Wait()
	eventually(t, "all permits are back", func() bool { return len(p.ln.computing) == 0 })
}
