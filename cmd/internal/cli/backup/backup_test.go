package backup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/resp/rdbsync"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

const clusterID = "00000000000000aa"

// makeFile returns a backup that is larger than any buffer on its way.
func makeFile(t *testing.T, cluster string, promise rdbfile.Promise) []byte {
	var file bytes.Buffer
	w := rdbfile.NewWriter(&file, rdbfile.Header{Cluster: cluster, Time: time.Now(), Keys: 2000, Promise: promise})
	for i := range 2000 {
		key := rdbfile.Key{DB: i % 2, Name: fmt.Append(nil, "key", i)}
		w.WriteKey(key, rdb.Value{Kind: rdb.String, String: bytes.Repeat([]byte("v"), 1000)})
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// spoilValue returns a file with the right checksum, in which a string claims to be a listpack.
func spoilValue(whole []byte) []byte {
	const checksumBytes = 8
	file := bytes.Replace(whole[:len(whole)-checksumBytes], []byte("\x00\x04key7"), []byte("\x10\x04key7"), 1)
	return binary.LittleEndian.AppendUint64(file, rdb.Checksum(0, file))
}

// syncReply is what a fake node does about SYNC.
type syncReply func(net.Conn)

func sendWhole(file []byte) syncReply {
	return func(conn net.Conn) {
		s := rdbsync.NewSender(conn)
		s.Write(file)
		s.Finish()
	}
}

func sendAndDie(part []byte) syncReply {
	return func(conn net.Conn) { rdbsync.NewSender(conn).Write(part) }
}

func sendAndAbort(part []byte, reason string) syncReply {
	return func(conn net.Conn) {
		s := rdbsync.NewSender(conn)
		s.Write(part)
		s.Abort(reason)
	}
}

func refuse(reason string) syncReply {
	return func(conn net.Conn) { fmt.Fprintf(conn, "-%s\r\n", reason) }
}

// startMembers runs a fake node for each reply, and returns the address of the first.
func startMembers(t *testing.T, replies ...syncReply) string {
	var members []any
	var listeners []net.Listener
	for i := range replies {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners = append(listeners, ln)
		members = append(members, []any{"name", i, "state", "up", "addr", ln.Addr().String()})
	}
	var servers sync.WaitGroup
	t.Cleanup(servers.Wait)
	for i, ln := range listeners {
		t.Cleanup(func() { ln.Close() })
		servers.Go(func() {
			redcon.Serve(ln, func(conn redcon.Conn, cmd redcon.Command) {
				switch string(cmd.Args[0]) {
				case "DCLUSTER":
					conn.WriteAny([]any{"cluster", clusterID, "self", i, "members", members})
				case "REPLCONF":
					conn.WriteString("OK")
				case "SYNC":
					replies[i](conn.NetConn())
					conn.NetConn().Close()
				default:
					conn.WriteError("ERR unknown command")
				}
			}, nil, nil)
		})
	}
	return listeners[0].Addr().String()
}

// run returns all that the command has printed on standard error, with its error last.
func run(t *testing.T, stdout io.Writer, args ...string) string {
	var stderr strings.Builder
	err := Command(cli.Output{Stdout: stdout, Stderr: &stderr}, args).ParseAndRun(t.Context(), args)
	return fmt.Sprintf("%serror: %v", &stderr, err)
}

func wantTexts(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("want %q in:\n%s", text, got)
		}
	}
}

func TestOnlyAWholeBackupReplacesAFile(t *testing.T) {
	t.Parallel()
	file, old := makeFile(t, clusterID, rdbfile.Promise{Moment: true}), []byte("old")
	half, damaged := file[:len(file)/2], bytes.Replace(file, []byte("vvvv"), []byte("vvwv"), 1)
	foreign := makeFile(t, "00000000000000bb", rdbfile.Promise{Moment: true})
	for name, c := range map[string]struct {
		members []syncReply
		want    []byte
		text    string
	}{
		"whole":            {[]syncReply{sendWhole(file)}, file, "one moment"},
		"cut":              {[]syncReply{sendAndDie(half)}, old, "has died"},
		"cut header":       {[]syncReply{sendAndDie(file[:20])}, old, "no backup was made"},
		"no end mark":      {[]syncReply{sendAndDie(file)}, old, "has died"},
		"cut, with a mark": {[]syncReply{sendWhole(half)}, old, "no backup was made"},
		"damaged":          {[]syncReply{sendWhole(damaged)}, old, "checksum"},
		"undecodable":      {[]syncReply{sendWhole(spoilValue(file))}, old, "damaged"},
		"failover":         {[]syncReply{sendAndDie(half), sendWhole(file)}, file, "Starting over at"},
		"aborted":          {[]syncReply{sendAndAbort(half, "ERR n3 is gone"), sendWhole(file)}, file, "n3 is gone"},
		"minority":         {[]syncReply{refuse("NOQUORUM slots 1-2"), sendWhole(file)}, file, "Starting over at"},
		"no quorum":        {[]syncReply{refuse("NOQUORUM slots 1-2"), sendAndDie(nil)}, old, "NOQUORUM slots 1-2"},
		"another cluster":  {[]syncReply{sendAndDie(half), sendWhole(foreign)}, old, "another cluster"},
		"not permitted":    {[]syncReply{refuse("NOPERM no"), sendWhole(file)}, old, "+sync +replconf"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "b.rdb")
			if err := os.WriteFile(path, old, 0o600); err != nil {
				t.Fatal(err)
			}
			printed := run(t, nil, "-a", startMembers(t, c.members...), "--verify", path)
			wantTexts(t, printed, c.text)
			got, _ := os.ReadFile(path)
			entries, _ := os.ReadDir(filepath.Dir(path))
			if succeeded := strings.HasSuffix(printed, "<nil>"); !bytes.Equal(got, c.want) || len(entries) != 1 || succeeded != bytes.Equal(got, file) {
				t.Errorf("the file has %d bytes, the folder holds %v, and the command has printed:\n%s", len(got), entries, printed)
			}
		})
	}
}

func TestAStrayArgumentIsNamed(t *testing.T) {
	t.Parallel()
	wantTexts(t, run(t, nil, "-a", startMembers(t, refuse("ERR no")), t.TempDir(), "verify"), `unexpected argument "verify"`)
}

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

func TestStandardOutputGetsOneAttempt(t *testing.T) {
	t.Parallel()
	file := makeFile(t, clusterID, rdbfile.Promise{Moment: true})
	var stdout bytes.Buffer
	wantTexts(t, run(t, &stdout, "-a", startMembers(t, refuse("LOADING"), sendWhole(file)), "-"), "error: <nil>")
	if !bytes.Equal(stdout.Bytes(), file) {
		t.Errorf("standard output has %d bytes, and not the file", stdout.Len())
	}
	stdout.Reset()
	half := file[:len(file)/2]
	wantTexts(t, run(t, &stdout, "-a", startMembers(t, sendAndDie(half), sendWhole(file)), "-"), "discard what went to standard output")
	if !bytes.HasPrefix(half, stdout.Bytes()) {
		t.Errorf("standard output has %d bytes, and not those of the first attempt", stdout.Len())
	}
	wantTexts(t, run(t, closedPipe{}, "-a", startMembers(t, sendWhole(file)), "-"), "no backup was made: broken pipe")
}

func TestVerifyReadsTheNewestBackup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := makeFile(t, clusterID, rdbfile.Promise{Moment: true})
	wantTexts(t, run(t, nil, "-a", startMembers(t, sendWhole(first)), dir), "error: <nil>")
	second := makeFile(t, clusterID, rdbfile.Promise{Missing: []string{"n3"}})
	wantTexts(t, run(t, nil, "-a", startMembers(t, sendWhole(second)), "--gzip", dir), "error: <nil>")
	wantTexts(t, run(t, nil, "--verify-only", dir), ".rdb.gz", "2,000 keys", "db0: 1,000; db1: 1,000", "NOT one moment", "n3", "error: <nil>")

	gzipped, _ := filepath.Glob(filepath.Join(dir, "dynaring-"+clusterID+"-*.rdb.gz"))
	if len(gzipped) != 1 || os.Truncate(gzipped[0], 1000) != nil {
		t.Fatalf("the gzipped backups are %v", gzipped)
	}
	wantTexts(t, run(t, nil, "--verify-only", dir), "error: "+gzipped[0]+" is not verified")
	if _, err := os.Stat(gzipped[0]); err != nil {
		t.Errorf("verifying has removed the file: %v", err)
	}
}
