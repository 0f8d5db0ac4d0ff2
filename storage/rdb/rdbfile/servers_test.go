package rdbfile

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
)

// forEachServer runs a test with each release of Redis and Valkey.
func forEachServer(t *testing.T, test func(t *testing.T, program string)) {
	t.Parallel()
	for _, program := range testenv.Servers {
		t.Run(program.String(), func(t *testing.T) {
			t.Parallel()
			test(t, program.Need(t))
		})
	}
}

// server is a Redis or Valkey on a Unix socket.
type server struct {
	*redis.Client
	dir string
}

// startServer starts a server that loads the given file, unless that is nil.
func startServer(t *testing.T, program string, file []byte) server {
	dir := testenv.SocketDir(t)
	if file != nil {
		must(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), file, 0o600))
	}
	socket := filepath.Join(dir, "socket")
	cmd := exec.CommandContext(t.Context(), program, "--port", "0", "--unixsocket", socket, "--dir", dir, "--save", "",
		"--logfile", "log", "--enable-debug-command", "yes", "--sanitize-dump-payload", "yes")
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	s := server{redis.NewClient(&redis.Options{Network: "unix", Addr: socket, ReadTimeout: time.Minute}), dir}
	t.Cleanup(func() { s.Close() })
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(socket); err == nil && s.DBSize(t.Context()).Err() == nil {
			return s
		} else if time.Now().After(deadline) {
			t.Fatalf("the server does not start:\n%s", s.readFile(t, "log"))
		}
	}
}

func (s server) readFile(t *testing.T, name string) []byte {
	b, err := os.ReadFile(filepath.Join(s.dir, name))
	must(t, err)
	return b
}

func (s server) do(t *testing.T, args ...any) any {
	reply, err := s.Do(t.Context(), args...).Result()
	must(t, err)
	return reply
}

func (s server) save(t *testing.T) []byte {
	s.do(t, "SAVE")
	return s.readFile(t, "dump.rdb")
}

func TestServersLoadABackup(t *testing.T) {
	forEachServer(t, func(t *testing.T, program string) {
		file := sampleFile(t)
		s := startServer(t, program, file)
		want, err := describeAll(NewReader(bytes.NewReader(file), Options{}))
		must(t, err)
		want = want[1:] // the users
		want[1] = strings.Replace(want[1], fmt.Sprint(version.Carried{secretSibling, {}}), "[]", 1)
		got, err := describeAll(NewReader(bytes.NewReader(s.save(t)), Options{}))
		must(t, err)
		expectRecords(t, slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)))

		must(t, os.WriteFile(filepath.Join(s.dir, "backup.rdb"), file, 0o600))
		checked, err := exec.Command(strings.TrimSuffix(program, "server")+"check-rdb", filepath.Join(s.dir, "backup.rdb")).CombinedOutput()
		if said := append(checked, s.readFile(t, "log")...); err != nil || bytes.Contains(said, []byte("secret")) {
			t.Errorf("%v:\n%s", err, said)
		}
	})
}

// fillScript writes each type with ARGV[1] elements: integers, and strings that compress.
const fillScript = `local n = ARGV[1]
for i = 1, n do
	local text = string.rep('x', i % 50) .. i
	redis.call('APPEND', 'string' .. n, text)
	redis.call('RPUSH', 'list' .. n, text, -i)
	redis.call('SADD', 'set' .. n, text)
	redis.call('SADD', 'intset' .. n, i * i)
	redis.call('HSET', 'hash' .. n, text, i)
	redis.call('ZADD', 'zset' .. n, i / 3, text)
	redis.call('XADD', 'stream' .. n, i .. '-1', 'f' .. i % 2, text)
end
redis.call('XDEL', 'stream' .. n, '2-1')
redis.call('XGROUP', 'CREATE', 'stream' .. n, 'group', 0)
redis.call('XREADGROUP', 'GROUP', 'group', 'consumer', 'COUNT', 2, 'STREAMS', 'stream' .. n, '>')
return redis.call('EXPIRE', 'hash' .. n, 3600)`

// A server's file is read in pieces and written again. A second server must find the same in it.
func TestFilesOfServersSurviveARoundTrip(t *testing.T) {
	forEachServer(t, func(t *testing.T, program string) {
		s := startServer(t, program, nil)
		s.do(t, "FUNCTION", "LOAD", library)
		s.do(t, "EVAL", fillScript, 0, 3)
		expectDamageNoticed(t, s.save(t))
		s.do(t, "EVAL", fillScript, 0, 2000)

		r, err := NewReader(bytes.NewReader(s.save(t)), Options{PieceSize: 1000})
		must(t, err)
		var out bytes.Buffer
		w := NewWriter(&out, r.Header())
		for rec, err := r.Next(); err == nil; rec, err = r.Next() {
			var v rdb.Value
			for piece, err := range r.Pieces() {
				must(t, err)
				if size, _ := piece.Size(); piece.Kind != rdb.String && size > 20_000 {
					t.Errorf("a piece of %s has %d bytes", rec.Name, size)
				}
				v = join(v, piece)
			}
			if rec.Type == KeyRecord {
				must(t, w.WriteKey(rec.Key, v))
			}
		}
		must(t, w.Close())
		if sum := r.Summary(); !sum.Checksummed || sum.Keys != 14 || sum.Functions != 1 {
			t.Errorf("%+v", sum)
		}
		second := startServer(t, program, out.Bytes())
		for _, args := range [][]any{{"DEBUG", "DIGEST"}, {"XPENDING", "stream2000", "group"}, {"PEXPIRETIME", "hash3"}} {
			if got, want := fmt.Sprint(second.do(t, args...)), fmt.Sprint(s.do(t, args...)); got != want {
				t.Errorf("%v: got %s, want %s", args, got, want)
			}
		}
	})
}
