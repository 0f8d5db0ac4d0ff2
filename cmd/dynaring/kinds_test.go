package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/node"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/nodetest"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/storage/rdb"
	kinds "github.com/dynaring/dynaring/storage/version"
)

// sample has the commands that add an element to a key of one kind, and that read all of the key.
type sample struct{ add, read, encoding string }

var samples = map[kinds.Kind]sample{
	kinds.String:    {"APPEND $key $text", "GET $key", "embstr"},
	kinds.Hash:      {"HSET $key $n $text", "HGETALL $key", "listpack"},
	kinds.Set:       {"SADD $key $text", "SORT_RO $key ALPHA", "hashtable"},
	kinds.List:      {"RPUSH $key $text", "LRANGE $key 0 -1", "quicklist"},
	kinds.SortedSet: {"ZADD $key $n.5 $text", "ZRANGE $key 0 -1 WITHSCORES", "listpack"},
	kinds.Stream:    {"XADD $key $n-1 f $text", "XRANGE $key - +", "stream"},
}

// sampleKeys are written for each kind. A large collection has a row for each element, so a backup
// writes it page by page, and it exceeds rdbfile.DefaultPieceSize, so restore rebuilds it by commands.
var sampleKeys = map[string]struct{ elements, padding int }{"small": {3, 0}, "large": {40, 32 << 10}}

// TestEveryKind takes each kind through everything that must know all kinds.
func TestEveryKind(t *testing.T) {
	t.Parallel()
	for kind := range kinds.LastKind + 1 {
		t.Run(kind.String(), func(t *testing.T) {
			t.Parallel()
			s, ok := samples[kind]
			if !ok {
				t.Fatalf("kind %d needs a sample", kind)
			}
			source, target := startNode(t), startNode(t)
			for key, size := range sampleKeys {
				for n := 1; n <= size.elements; n++ {
					source.do(expand(s.add, key, n, size.padding)...)
				}
				source.checkCommands(kind, key)
				source.checkPieces(key)
				source.wantOnPage("key?name="+key, "sampled")
				source.wantOnPage("keys?type="+kind.String(), "name="+key)
			}
			source.want(s.encoding, "OBJECT", "ENCODING", "small")

			file := filepath.Join(t.TempDir(), "backup.rdb")
			mustRun(t, "backup", file, "-a", source.addr, "--verify")
			for _, args := range [][]string{{"restore", file, "-a", target.addr}, {"copy", source.addr, target.addr, "--verify"}} {
				target.do("FLUSHALL")
				mustRun(t, args...)
				for key := range sampleKeys {
					target.want(kind.String(), "TYPE", key)
					target.want(source.do(expand(s.read, key, 0, 0)...), expand(s.read, key, 0, 0)...)
				}
			}
			if length := datatype.Of(kind).Length; !strings.Contains(target.do("INFO", "commandstats"), "cmdstat_"+length) {
				t.Errorf("the target has run no %s: the large key was not rebuilt by commands", length)
			}
			target.do(expand(s.add, "small", 99, 0)...)
			if run(t.Context(), []string{"copy", source.addr, target.addr, "--verify-only"}, io.Discard, io.Discard) == 0 {
				t.Error("copy --verify-only misses an added element")
			}
		})
	}
}

// A string in pages is a string to backups, to copy and to the console.
func TestPagedString(t *testing.T) {
	t.Parallel()
	source, target := startNode(t), startNode(t)
	source.do("SET", "bits", "sampled")
	source.do("SETBIT", "bits", 400_000, 1)
	source.do("SETBIT", "bits", 200_000, 1)
	source.do("EXPIREAT", "bits", 1<<32)
	source.checkCommands(kinds.String, "bits")
	source.checkPieces("bits")
	source.want("["+source.do("GET", "bits")+" <nil>]", "MGET", "bits", "none")
	source.want("[0 [bits]]", "SCAN", 0, "TYPE", "string", "COUNT", 1000)
	source.wantOnPage("key?name=bits", "sampled")
	source.wantOnPage("keys?type=string", "name=bits")

	file := filepath.Join(t.TempDir(), "backup.rdb")
	mustRun(t, "backup", file, "-a", source.addr, "--verify")
	for _, args := range [][]string{{"restore", file, "-a", target.addr}, {"copy", source.addr, target.addr, "--verify"}} {
		target.do("FLUSHALL")
		mustRun(t, args...)
		target.want(source.do("GET", "bits"), "GET", "bits")
		target.want(fmt.Sprint(1<<32), "EXPIRETIME", "bits")
	}
}

// checkCommands checks that COPY, within a slot and across slots, and RESTORE make equal keys.
func (n *testNode) checkCommands(kind kinds.Kind, key string) {
	read := samples[kind].read
	value := n.do(expand(read, key, 0, 0)...)
	n.do("COPY", key, "{"+key+"}near")
	n.do("COPY", key, "far")
	n.do("RESTORE", "restored", 0, n.do("DUMP", key))
	for _, made := range []string{"{" + key + "}near", "far", "restored"} {
		n.want(kind.String(), "TYPE", made)
		n.want(value, expand(read, made, 0, 0)...)
		n.do("DEL", made)
	}
}

// checkPieces checks the way in which copy reads a key that is too large for DUMP.
func (n *testNode) checkPieces(key string) {
	whole, err := rdb.Parse([]byte(n.do("DUMP", key)), 1<<30)
	if err != nil {
		n.t.Fatal(err)
	}
	n.want(datatype.OfRDB(whole.Kind).Kind.String(), "TYPE", key)
	var got, want loader.Digest
	for piece, err := range loader.ReadPieces(n.t.Context(), n.client, []byte(key), true) {
		if err != nil {
			n.t.Fatal(err)
		}
		got.Add(piece)
	}
	if want.Add(whole); got.Sum() != want.Sum() {
		n.t.Errorf("the pieces of %s differ from its DUMP", key)
	}
}

// expand returns the arguments of a sample's command for the n-th element of a key.
func expand(command, key string, n, padding int) (args []any) {
	r := strings.NewReplacer("$key", key, "$n", strconv.Itoa(n), "$text", fmt.Sprint("sampled", n, strings.Repeat("x", padding)))
	for word := range strings.FieldsSeq(command) {
		args = append(args, r.Replace(word))
	}
	return args
}

func mustRun(t *testing.T, args ...string) {
	t.Helper()
	var stderr bytes.Buffer
	if code := run(t.Context(), args, io.Discard, &stderr); code != 0 {
		t.Fatalf("%s exits with %d: %s", args[0], code, &stderr)
	}
}

// testNode is a cluster of one node in this process.
type testNode struct {
	t          *testing.T
	addr, http string
	client     *redis.Client
}

func startNode(t *testing.T) *testNode {
	cfg := nodetest.Config()
	cfg.Timeout = 10 * time.Second
	n := nodetest.Launcher[*node.Node](func(ctx context.Context, cfg config.Config) (*node.Node, error) {
		return node.New(ctx, cfg, node.Deps{FS: vfs.NewMem(), CrashOnPanic: true}, nil)
	}).Run(t, cfg)
	addr := n.Ports().Plain[0].Addr().String()
	client := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, ReadTimeout: time.Minute})
	t.Cleanup(func() { client.Close() })
	mustRun(t, "cluster", "settled", "-a", addr, "--wait", "60s")
	return &testNode{t, addr, n.Ports().HTTP.Addr().String(), client}
}

func (n *testNode) do(args ...any) string {
	n.t.Helper()
	reply, err := n.client.Do(n.t.Context(), args...).Result()
	if err != nil {
		n.t.Fatalf("%.40v: %v", args, err)
	}
	return fmt.Sprint(reply)
}

func (n *testNode) want(want string, args ...any) {
	n.t.Helper()
	if got := n.do(args...); got != want {
		n.t.Errorf("%v: %.80q, want %.80q", args, got, want)
	}
}

func (n *testNode) wantOnPage(path, want string) {
	n.t.Helper()
	answer, err := http.Get("http://" + n.http + "/" + path)
	if err != nil {
		n.t.Fatal(err)
	}
	defer answer.Body.Close()
	if page, err := io.ReadAll(answer.Body); err != nil || !bytes.Contains(page, []byte(want)) {
		n.t.Errorf("the page %s lacks %q: %s, %v", path, want, answer.Status, err)
	}
}
