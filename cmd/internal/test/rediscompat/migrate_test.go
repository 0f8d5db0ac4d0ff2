package rediscompat

import (
	"crypto/tls"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/cmd/internal/node/certs/certstest"
	"github.com/dynaring/dynaring/cmd/internal/node/nodetest"
	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/storage/testenv"
)

// portTo returns a TCP port that proxies to a server, with TLS if secure is set.
func portTo(t *testing.T, dial fidelity.Dial, secure *tls.Config) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := dial()
			if err != nil {
				in.Close()
				return
			}
			pass := func(to, from net.Conn) {
				io.Copy(to, from)
				to.Close()
			}
			go pass(out, in)
			go pass(in, out)
		}
	}()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port
}

// exchange is a command for a server, and how its reply begins.
type exchange struct {
	at         fidelity.Dial
	line, want string
}

func checkExchanges(t *testing.T, all ...exchange) {
	t.Helper()
	for _, e := range all {
		if got := nodetest.SendInline(t, e.at, e.line); !strings.HasPrefix(got, e.want) {
			t.Fatalf("%s: %q, and not %q", e.line, got, e.want)
		}
	}
}

// TestMigrate moves keys of all kinds from a node to a redis-server, back, and to a node of another cluster.
func TestMigrate(t *testing.T) {
	t.Parallel()
	_, ours := runServing(t)
	real := startRedis(t)
	_, other := runServing(t)
	for _, c := range []struct{ from, to fidelity.Dial }{{ours, real}, {real, ours}, {ours, other}} {
		began := time.Now()
		for _, line := range []string{"FLUSHALL", "SET s x EX 1000", "RPUSH l a b a", "HSET h f v", "ZADD z 1.5 a", "SADD m a", "XADD x 1-1 n v"} {
			nodetest.SendInline(t, c.from, line)
		}
		nodetest.SendInline(t, c.to, "FLUSHALL")
		port := portTo(t, c.to, nil)
		for _, step := range []struct{ options, want, left string }{
			{"COPY", "+OK", ":6"},
			{"", "-ERR Target instance replied with error: BUSYKEY Target key name already exists.", ":6"},
			{"REPLACE", "+OK", ":0"},
			{"", "+NOKEY", ":0"},
		} {
			got := nodetest.SendInline(t, c.from, `MIGRATE 127.0.0.1 `+port+` "" 0 5000 `+step.options+` KEYS s l h z m x none`)
			if left := nodetest.SendInline(t, c.from, "DBSIZE"); got != step.want || left != step.left {
				t.Errorf("%q: %s, %s keys are left", step.options, got, left)
			}
		}
		for line, want := range map[string]string{
			"GET s": "x", "LRANGE l 0 -1": "a b a", "HGETALL h": "f v", "ZRANGE z 0 -1 WITHSCORES": "a 1.5", "SMEMBERS m": "a", "XRANGE x - +": "1-1 n v", "EXPIRETIME l": ":-1",
		} {
			var words []string
			for w := range strings.SplitSeq(nodetest.SendInline(t, c.to, line), "\r\n") {
				if w[0] != '*' && w[0] != '$' {
					words = append(words, w)
				}
			}
			if got := strings.Join(words, " "); got != want {
				t.Errorf("%s: %s", line, got)
			}
		}
		ttl, _ := strconv.Atoi(nodetest.SendInline(t, c.to, "TTL s")[1:])
		if ttl > 1000 || ttl < 999-int(time.Since(began).Seconds()) {
			t.Errorf("s lives for %d s", ttl)
		}
	}
}

// MIGRATE in a script moves a key that the script has just written, and the key is then gone.
func TestMigrateInScript(t *testing.T) {
	t.Parallel()
	_, ours := runServing(t)
	real := startRedis(t)
	script := `EVAL "redis.call('APPEND', 'a', 'y') local r = redis.call('MIGRATE', '127.0.0.1', ` + portTo(t, real, nil) +
		`, '', 0, 5000, ARGV[1], 'KEYS', 'a', 'b') return r.ok .. redis.call('EXISTS', 'a', 'b')" 0 `
	checkExchanges(t,
		exchange{ours, "MSET a x b x", "+OK"},
		exchange{ours, script + "COPY", "-ERR in a script MIGRATE needs REPLACE"},
		exchange{real, "DBSIZE", ":0"},
		exchange{ours, script + "REPLACE", "$3\r\nOK0"},
		exchange{real, "MGET a b", "*2\r\n$3\r\nxyy\r\n$1\r\nx"},
		exchange{ours, "DBSIZE", ":0"},
	)
}

// MIGRATE moves keys that are too large to be read in a transaction.
func TestMigrateLarge(t *testing.T) {
	testenv.Long(t) // it moves 70 MB
	t.Parallel()
	_, ours := runServing(t)
	real := startRedis(t)
	for range 7 {
		checkExchanges(t, exchange{ours, `EVAL "for i = 1, 10 do redis.call('RPUSH', 'l', string.rep('x', 1e6)) end return 1" 0`, ":1"})
	}
	migrate := "MIGRATE 127.0.0.1 " + portTo(t, real, nil) + " l 0 60000 "
	checkExchanges(t,
		exchange{ours, migrate + "COPY", "+OK"},
		exchange{real, "LPUSH l other", ":71"},
		exchange{ours, migrate, "-ERR Target instance replied with error: BUSYKEY"},
		exchange{ours, migrate + "REPLACE", "+OK"},
		exchange{real, "LLEN l", ":70"},
		exchange{ours, "EXISTS l", ":0"},
	)
}

// With tls-cluster, MIGRATE sends a key only over TLS, and only to a server whose certificate
// the authority has signed.
func TestMigrateWithTLS(t *testing.T) {
	t.Parallel()
	_, ours := runServing(t)
	real := startRedis(t)
	var f, other certs.Files
	for _, f := range []*certs.Files{&f, &other} {
		dir := t.TempDir()
		*f = certs.Files{Cert: dir + "/n1.pem", Key: dir + "/n1.key", CA: dir + "/ca.pem", Host: "127.0.0.1"}
		if err := certstest.WriteSelfSigned(f.Cert, f.Key, f.CA, time.Now().Add(-time.Hour), time.Now().Add(time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	trusted, err := certs.New("n1", f, nil)
	if err != nil {
		t.Fatal(err)
	}
	migrate := "MIGRATE 127.0.0.1 " + portTo(t, real, trusted.TLSConfig()) + " a 0 10000"
	checkExchanges(t,
		exchange{ours, "SET a x", "+OK"},
		exchange{ours, "CONFIG SET tls-cluster yes tls-ca-cert-file " + other.CA, "+OK"},
		exchange{ours, migrate, "-IOERR error or timeout connecting to the client with TLS"},
		exchange{ours, "CONFIG SET tls-ca-cert-file " + f.Key, "+OK"},
		exchange{ours, migrate, "-ERR tls-cluster is set, but"},
		exchange{ours, "CONFIG SET tls-ca-cert-file " + f.CA, "+OK"},
		exchange{ours, migrate, "-IOERR"}, // the server wants a certificate
		exchange{real, "DBSIZE", ":0"},
		exchange{ours, "CONFIG SET tls-cert-file " + f.Cert + " tls-key-file " + f.Key, "+OK"},
		exchange{ours, migrate, "+OK"},
		exchange{real, "GET a", "$1\r\nx"},
	)
}
