package connect

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tidwall/redcon"
	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/cmd/internal/node/certs/certstest"
)

func TestAddressesAndURLs(t *testing.T) {
	t.Parallel()
	for given, want := range map[Flags]Flags{
		{Node: "h:1"}:                                       {Node: "h:1"},
		{Node: "[::1]:1"}:                                   {Node: "[::1]:1"},
		{Node: "/run/n1.sock"}:                              {Node: "/run/n1.sock"},
		{Node: "redis://h"}:                                 {Node: "h:6379"},
		{Node: "REDISS://[::1]:1/3\r\n"}:                    {Node: "[::1]:1", TLS: true},
		{Node: "redis://h:1", TLS: true}:                    {Node: "h:1", TLS: true},
		{Node: "h:1", Insecure: true}:                       {Node: "h:1", TLS: true, Insecure: true},
		{Node: "redis://app:p%2Fw@x@h:1/"}:                  {Node: "h:1", User: "app", Password: "p/w@x"},
		{Node: "redis://:pw@h:1", User: "app"}:              {Node: "h:1", User: "app", Password: "pw"},
		{Node: "redis://pw@h:1"}:                            {Node: "h:1", Password: "pw"},
		{Node: "redis://app@h:1", Password: "pw"}:           {Node: "h:1", User: "app", Password: "pw"},
		{Node: "redis://a:b@h:1", User: "c", Password: "d"}: {Node: "h:1", User: "a", Password: "b"},
		{Node: "h:1", fallbackPassword: "pw"}:               {Node: "h:1", Password: "pw", fallbackPassword: "pw"},
	} {
		if got, err := given.Target(); err != nil || got.flags != want {
			t.Errorf("%+v: got %+v, %v", given, got.flags, err)
		}
	}
	for node, want := range map[string]error{
		"s3cret": errAddress, "s3:cret": errAddress, "s3cret@h:1": errAddress, "::1:6379": errAddress, "h:65536": errAddress,
		"http://:s3cret@h": errScheme, "rediss://h?ssl_cert_reqs=none": errURLOptions, "redis://::1:6379": errURL,
		"redis://app:12/34@h": errURL, "redis://app:12#34@h": errURL, "redis://app:s3%zz@h": errURL, "redis://h/zero": errURL,
	} {
		if _, err := (Flags{Node: node}).Target(); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", node, err, want)
		}
	}
}

// A password in a URL arrives unchanged if it is percent-encoded. If it is not, no part of it is
// ever taken for the address, which messages show.
func TestPasswordsInURLs(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		password := rapid.StringOfN(rapid.RuneFrom([]rune(`12ab/?#%@:[] é\`)), 1, 8, -1).Draw(t, "password")
		encoded := url.URL{Scheme: "redis", User: url.UserPassword("app", password), Host: "h:1"}
		if got, err := (Flags{Node: encoded.String()}).Target(); err != nil || got.flags.Password != password {
			t.Fatalf("%s: got %+v, %v", &encoded, got.flags, err)
		}
		got, err := Flags{Node: "redis://app:" + password + "@h:1"}.Target()
		if err == nil && got.Args() != " -a h:1 --user app" || err != nil && !errors.Is(err, errURL) && !errors.Is(err, errURLOptions) {
			t.Fatalf("got %s, %v", got.Args(), err)
		}
	})
}

func TestArgsHaveNoPassword(t *testing.T) {
	t.Parallel()
	target, err := Flags{Node: "rediss://my%20app:s3cret@[::1]:1", ServerName: "n1", Insecure: true}.Target()
	want := " -a '[::1]:1' --tls --sni n1 --user 'my app' --insecure"
	if err != nil || target.Args() != want || fmt.Sprintf("%+v", target) != "[::1]:1" {
		t.Errorf("got %q, %v", target.Args(), err)
	}
}

// refusal is an error reply.
type refusal string

func (r refusal) Error() string { return string(r) }
func (refusal) RedisError()     {}

func TestExplainNamesTheFlagThatHelps(t *testing.T) {
	t.Parallel()
	dialing := func(err error) error { return &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", err)} }
	for _, c := range []struct {
		node string
		err  error
		want string
	}{
		{"n1:7001", refusal("NOAUTH Authentication required."), "n1:7001: a password is needed: give it as DYNARING_PASS, or with --pass"},
		{DefaultNode, dialing(syscall.ECONNREFUSED), "nobody answers at 127.0.0.1:6379, which is asked unless -a HOST:PORT names another node"},
		{DefaultNode, refusal("ERR unknown command 'DCLUSTER', with args beginning with: 'STATUS' "), "127.0.0.1:6379: this is not a dynaring node: name one with -a HOST:PORT"},
		{"h:18001", refusal("ERR unknown command 'DCLUSTER': this is a Sentinel port."), "h:18001: this is a node's Sentinel port"},
		{"h:8001", io.EOF, "h:8001: no answer to a client: is this the port of a node's --addr?"},
		{"h:7001", dialing(syscall.ECONNREFUSED), "h:7001: connection refused: no node runs there; ask another one with -a HOST:PORT"},
		{"h:7001", &net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}, "h:7001: no answer (i/o timeout): the node may be frozen, its machine down, or the network cut; ask another one with -a HOST:PORT"},
		{"h:7001", dialing(syscall.EHOSTUNREACH), "h:7001: no answer (no route to host): the node may be frozen, its machine down, or the network cut; ask another one with -a HOST:PORT"},
		{"h:7001", refusal("NOPERM this user has no permissions to run the 'dcluster|status' command"), "h:7001: NOPERM: the user may not run dcluster|status: name another with --user, or allow it: ACL SETUSER default '+dcluster|status'"},
	} {
		if got := (Target{flags: Flags{Node: c.node}}).Explain(c.err); !strings.HasPrefix(got.Error(), c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

// selfSigned writes a certificate for 127.0.0.1 that is valid for an hour after from.
func selfSigned(t *testing.T, from time.Time) (cert, key string) {
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	if err := certstest.WriteSelfSigned(cert, key, cert, from, from.Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	return cert, key
}

// serve runs a server that accepts only the password "right". With a cert, it speaks TLS, and
// demands that very certificate of its clients.
func serve(t *testing.T, cert, key string) (addr string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if cert != "" {
		own, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			t.Fatal(err)
		}
		c := &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
		c.ClientCAs.AddCert(own.Leaf)
		ln = tls.NewListener(ln, c)
	}
	var served sync.WaitGroup
	served.Go(func() {
		redcon.Serve(ln, func(c redcon.Conn, cmd redcon.Command) {
			switch name := strings.ToLower(string(cmd.Args[0])); {
			case name == "ping", name == "auth" && string(cmd.Args[2]) == "right":
				c.WriteString("OK")
			case name == "auth":
				c.WriteError("WRONGPASS invalid username-password pair or user is disabled.")
			default:
				c.WriteError("ERR unknown command")
			}
		}, nil, nil)
	})
	t.Cleanup(func() { ln.Close(); served.Wait() })
	return ln.Addr().String()
}

// inUTF16 returns a copy of a file as PowerShell's > writes it.
func inUTF16(t *testing.T, file string) string {
	text, readErr := os.ReadFile(file)
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(text)
	if err := errors.Join(readErr, err, os.WriteFile(file+".utf16", wide, 0o600)); err != nil {
		t.Fatal(err)
	}
	return file + ".utf16"
}

func TestConnecting(t *testing.T) {
	t.Parallel()
	cert, key := selfSigned(t, time.Now().Add(-time.Minute))
	other, otherKey := selfSigned(t, time.Now().Add(-2*time.Minute))
	expired, expiredKey := selfSigned(t, time.Now().Add(-2*time.Hour))
	plain, secure := serve(t, "", ""), serve(t, cert, key)
	for _, c := range []struct {
		flags Flags
		want  string
	}{
		{Flags{Node: plain, User: "app", Password: "right"}, "<nil>"},
		{Flags{Node: plain, User: "app", Password: "s3cret"}, "the user name or the password is wrong"},
		{Flags{Node: plain, User: "app"}, "the user needs a password"},
		{Flags{Node: plain, Password: "s3cret"}, "name its user with --user"},
		{Flags{Node: plain, TLS: true}, "or connect without TLS"},
		{Flags{Node: secure, CACert: cert, Cert: cert, Key: key}, "<nil>"},
		{Flags{Node: secure, CACert: inUTF16(t, cert), Cert: inUTF16(t, cert), Key: inUTF16(t, key)}, "<nil>"},
		{Flags{Node: secure, Insecure: true, Cert: cert, Key: key}, "<nil>"},
		{Flags{Node: secure}, "add --tls"},
		{Flags{Node: secure, TLS: true}, "give its certificate with --cacert"},
		{Flags{Node: secure, CACert: other}, "holds another CA"},
		{Flags{Node: secure, CACert: cert, ServerName: "n9"}, `is for ["127.0.0.1"], not for n9`},
		{Flags{Node: secure, CACert: cert}, "a client certificate"},
		{Flags{Node: secure, CACert: cert, Cert: other, Key: otherKey}, "--cert"},
		{Flags{Node: serve(t, expired, expiredKey), CACert: expired}, "renew it"},
		{Flags{Node: secure, CACert: key}, "holds no PEM certificate"},
		{Flags{Node: secure, Cert: cert}, "name the key with --key"},
		{Flags{Node: secure, Key: key}, "--key needs --cert"},
	} {
		target, err := c.flags.Target()
		if err == nil {
			client := target.Client(time.Minute)
			err = target.Explain(client.Ping(t.Context()).Err())
			client.Close()
		}
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, "s3cret") {
			t.Errorf("%+v: got %s, want %s", c.flags, got, c.want)
		}
	}
}

func TestRefusedConnectionShowsTheReason(t *testing.T) {
	t.Parallel()
	for _, reason := range []string{"DENIED Redis is running in protected mode", "ERR max number of clients reached"} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var server sync.WaitGroup
		server.Go(func() {
			for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
				fmt.Fprintf(c, "-%s\r\n", reason)
				c.Close()
			}
		})
		target := Target{flags: Flags{Node: ln.Addr().String(), User: "admin", Password: "right"}}
		client := target.Client(time.Minute)
		if err := target.Explain(client.Ping(t.Context()).Err()); err == nil || !strings.HasSuffix(err.Error(), reason) {
			t.Errorf("got %v, want %s", err, reason)
		}
		client.Close()
		ln.Close()
		server.Wait()
	}
}

func TestSideNamesItsOwnFlags(t *testing.T) {
	t.Parallel()
	var from Flags
	fs := flag.NewFlagSet("copy", flag.ContinueOnError)
	Side("from").Register(fs, &from)
	if err := fs.Parse([]string{"--from-user", "ann"}); err != nil {
		t.Fatal(err)
	}
	target, err := from.Target()
	if err != nil {
		t.Fatal(err)
	}
	got := target.Explain(ReplyError("WRONGPASS invalid username-password pair")).Error()
	if want := "give it as DYNARING_FROM_PASS, or with --from-pass"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}
