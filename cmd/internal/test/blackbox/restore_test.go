package blackbox

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
)

// keyContents describes every key of databases 0 to 3, read with ordinary commands.
func keyContents(t *testing.T, database func(db int) *redis.Client) map[string]string {
	t.Helper()
	all := map[string]string{}
	for db := range 4 {
		client := database(db)
		keys, err := client.Keys(t.Context(), "*").Result()
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			all[fmt.Sprintf("%d %q", db, key)] = describeKey(t, client, key)
		}
	}
	return all
}

func describeKey(t *testing.T, client *redis.Client, key string) string {
	ctx := t.Context()
	kind := client.Type(ctx, key).Val()
	var value any
	switch kind {
	case "string":
		value = client.Get(ctx, key).Val()
	case "list":
		value = client.LRange(ctx, key, 0, -1).Val()
	case "hash":
		value = describeHash(t, client, key)
	case "set":
		value = slices.Sorted(slices.Values(client.SMembers(ctx, key).Val()))
	case "zset":
		value = client.ZRangeWithScores(ctx, key, 0, -1).Val()
	case "stream":
		info := client.XInfoStream(ctx, key).Val()
		parts := []any{client.XRange(ctx, key, "-", "+").Val(), info.LastGeneratedID, info.MaxDeletedEntryID, info.EntriesAdded}
		for _, g := range client.XInfoGroups(ctx, key).Val() {
			parts = append(parts, g)
			for _, p := range client.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: key, Group: g.Name, Start: "-", End: "+", Count: 100}).Val() {
				parts = append(parts, p.ID, p.Consumer, p.RetryCount)
			}
		}
		value = parts
	}
	return fmt.Sprint(kind, " ", client.Do(ctx, "PEXPIRETIME", key).Val(), " ", value)
}

// describeHash returns the values of a hash by field, with the expiries of those that have one.
func describeHash(t *testing.T, client *redis.Client, key string) map[string]string {
	hash := client.HGetAll(t.Context(), key).Val()
	fields := slices.Collect(maps.Keys(hash))
	for i, expiry := range client.HPExpireTime(t.Context(), key, fields...).Val() { // Redis 7.0 answers none
		if expiry >= 0 {
			hash[fields[i]] += fmt.Sprint("@", expiry)
		}
	}
	return hash
}

func wantContents(t *testing.T, s *server, want map[string]string) {
	t.Helper()
	got := keyContents(t, s.database)
	for key := range maps.Keys(want) {
		if got[key] != want[key] {
			t.Errorf("%s is %.300s, want %.300s", key, cmp.Or(got[key], "missing"), want[key])
		}
		delete(got, key)
	}
	for key := range got {
		t.Errorf("%s should not exist", key)
	}
}

// savedFile has the server write its dump.rdb, and returns the path.
func (r *redisServer) savedFile() string {
	r.do("SAVE")
	return r.pathOf("dump.rdb")
}

// pathOf returns the path of a file in the server's dir.
func (r *redisServer) pathOf(name string) string {
	return filepath.Join(r.rdb(0).ConfigGet(r.t.Context(), "dir").Val()["dir"], name)
}

func (r *redisServer) awaitRewrite() {
	r.t.Helper()
	eventually(r.t, "the rewrite ends", func() error {
		if info := r.rdb(0).Info(r.t.Context(), "persistence").Val(); !strings.Contains(info, "aof_rewrite_in_progress:0") {
			return fmt.Errorf("%s", info)
		}
		return nil
	})
}

// copiedLog returns a copy of the server's append-only directory.
func (r *redisServer) copiedLog() string {
	r.t.Helper()
	dir := filepath.Join(r.t.TempDir(), "appendonlydir")
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(filepath.Dir(r.savedFile()), "appendonlydir"))); err != nil {
		r.t.Fatal(err)
	}
	return dir
}

// storeEveryType stores a key of each type with n elements, under names that fit in no hash tag.
func (r *redisServer) storeEveryType(prefix string, n int) {
	var commands []string
	for i := 1; i <= n; i++ {
		element := fmt.Sprintf("%0200d", i)
		commands = append(commands,
			fmt.Sprintf("RPUSH %s}list{ %s same", prefix, element), fmt.Sprintf("HSET %s{}hash %d %s", prefix, i, element),
			fmt.Sprintf("SADD %s{set} %s", prefix, element), fmt.Sprintf("ZADD %szset %d.5 %s", prefix, i, element),
			fmt.Sprintf("XADD %sstream %d-1 field %s", prefix, i, element))
	}
	stream := prefix + "stream"
	r.do(append(commands, "PEXPIRE "+prefix+"{}hash 3600000",
		"XGROUP CREATE "+stream+" workers 0", "XGROUP CREATE "+stream+" late $", "XGROUP CREATECONSUMER "+stream+" workers idle",
		"XREADGROUP GROUP workers ann COUNT 3 STREAMS "+stream+" >", fmt.Sprintf("XDEL %s 2-1 %d-1", stream, n))...)
}

// TestRestoreFromRedis: the manual's command loads a dump.rdb. It overwrites only when told to,
// and then whatever the key was.
func TestRestoreFromRedis(t *testing.T) {
	t.Parallel()
	source, c := startRedisServer(t, "--rdbcompression", "no"), startCluster(t, 3, "--max-value", "64KiB")
	source.storeEveryType("small", 5)
	source.storeEveryType("large", 600) // beyond --max-value
	source.do("SET user:1 ann", "SET user:2 bob EX 3600", "SET counter 5", "SET brief x PX 500", "SELECT 3", "SET user:3 eve", "SELECT 0")
	source.rdb(0).FunctionLoad(t.Context(), "#!lua name=lib\nredis.register_function('one', function() return 1 end)")
	file, n1 := source.savedFile(), c.n(1)
	eventually(t, "a key expires", func() error { return wantNoKey(t, source.rdb(0), "brief") })
	want := keyContents(t, source.rdb)
	restore := func(flags ...string) outcome {
		return dynaring(t, append([]string{"restore", file, "-a", n1.addr()}, flags...)...)
	}

	wantSummary(t, restore("--dry-run"), "nothing was written", "14 keys, 1 function library")
	wantFailure(t, "a mistyped pattern", restore("--match", "usr:*"), "nothing was restored", "no key in the file", "it has 1")
	wantContents(t, n1, nil)
	wantSummary(t, restore("--match", "user:*", "--db", "0"), "2 keys", "add --functions")
	wantContents(t, n1, map[string]string{`0 "user:1"`: want[`0 "user:1"`], `0 "user:2"`: want[`0 "user:2"`]})

	manual := strings.ReplaceAll(documented(t, "docs/operate/backup.md", "restore dump.rdb"), "127.0.0.1:7001", n1.addr())
	line, _, _ := strings.Cut(manual, "\n")
	wantSummary(t, runPasted(t, filepath.Dir(file), line), "12 keys", "2 keys, skipped")
	wantContents(t, c.n(2), want)
	c.n(2).waitForReply("^1$", "FCALL", "one", 0)

	sendAll(t, n1.rdb(), "INCRBY counter 7", "DEL user:1", "DPUT user:2 sibling", "RPUSH large}list{ more", "SET small{set} string")
	wantFailure(t, "without --replace", restore(), `"counter"`, `"user:2"`, `"large}list{"`, `"small{set}"`, "4 keys with other contents", "rewinds strict keys", "--merge adds siblings")
	n1.waitForReply("^12$", "GET", "counter")
	wantSummary(t, restore("--replace"), "replaced  4 keys", "10 keys, skipped")
	wantContents(t, c.n(3), want)
}

func wantNoKey(t *testing.T, client *redis.Client, key string) error {
	if n, err := client.Exists(t.Context(), key).Result(); n > 0 || err != nil {
		return fmt.Errorf("EXISTS %s: %d, %v", key, n, err)
	}
	return nil
}

// TestRestoreOfBadFiles: a damaged file or a missing database changes nothing. A key that cannot
// be taken is named, and the rest is restored.
func TestRestoreOfBadFiles(t *testing.T) {
	t.Parallel()
	source, n1 := startRedisServer(t), startCluster(t, 1, "--databases", "4", "--max-value", "1MiB").n(1)
	source.do("SET good value", "SETRANGE long 2000000 x", "SELECT 9", "SET far away", "SELECT 0")
	file := source.savedFile()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for name, bad := range map[string][]byte{
		"truncated": data[:len(data)-12], "checksum": bytes.Replace(data, []byte("value"), []byte("vAlue"), 1),
	} {
		path := filepath.Join(t.TempDir(), "bad.rdb")
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		wantFailure(t, name, dynaring(t, "restore", path, "-a", n1.addr()), "nothing was restored", "at byte", name)
	}
	wantFailure(t, "database 9", dynaring(t, "restore", file, "-a", n1.addr()), "no database 9", "--databases 10")
	wantFailure(t, "users", dynaring(t, "restore", file, "-a", n1.addr(), "--users"), "has no users")
	wantContents(t, n1, nil)

	restore := "dynaring restore - --db 0 -a " + n1.addr()
	wantFailure(t, "a dry run", runPasted(t, filepath.Dir(file), restore+" --dry-run < dump.rdb"), `"long"`, "--max-value")
	wantFailure(t, "a long value", runPasted(t, filepath.Dir(file), "gzip < dump.rdb | "+restore), `"long"`, "--max-value", "IN PART")
	wantContents(t, n1, map[string]string{`0 "good"`: "string -1 value"})
	wantFailure(t, "a cut pipe", runPasted(t, filepath.Dir(file), "head -c -12 dump.rdb | "+restore), "STOPPED", "at byte", "truncated")
}

// TestRestoreOfABackup: siblings and users come back, in a cluster of another size, over TLS.
func TestRestoreOfABackup(t *testing.T) {
	t.Parallel()
	certs, old, c, dir := makeClientCerts(t), startCluster(t, 1).n(1), newCluster(t, 2), t.TempDir()
	for _, s := range c.nodes {
		certs.serveAt(s, s.addr())
	}
	c.found()
	sendAll(t, old.rdb(), "DPUT cart milk EX 3600", "DPUT cart eggs", "DPUT cart bread", "INCRBY n 3", "DPUT n 10", "DPUT n 20")
	old.changeUsers("SETUSER", "app", "on", ">pw", "~app:*", "+@read", "-keys", "(+set ~log:*)")
	old.changeUsers("SETUSER", "operator", "on", ">former", "~*", "+@all")
	wantSummary(t, dynaring(t, "backup", dir, "-a", old.addr()), "Saved")

	n1 := c.n(1)
	n1.changeUsers("SETUSER", "operator", "on", ">current", "~*", "+@all")
	restore := func(flags ...string) outcome {
		return dynaring(t, append([]string{"restore", dir, "-a", "rediss://operator:current@" + n1.addr(),
			"--cacert", certs.path("ca.crt"), "--cert", certs.path("app.crt"), "--key", certs.path("app.key")}, flags...)...)
	}
	wantSummary(t, restore(), "2 keys", "only with --users")
	for _, key := range []string{"cart", "n"} {
		values := func(s *server) string {
			all := s.do("DGET", key).([]any)[1].([]any)
			slices.SortFunc(all, func(a, b any) int { return cmp.Compare(a.(string), b.(string)) })
			return fmt.Sprint(s.do("GET", key), all)
		}
		if got, want := values(c.n(2)), values(old); got != want {
			t.Errorf("%s is %s, want %s", key, got, want)
		}
	}
	if err := n1.hasUsers("default operator"); err != nil {
		t.Error(err)
	}
	wantFailure(t, "the operator's own user", restore("--users"), "2 keys, skipped", `"operator"`, "may lock you out")
	wantSummary(t, restore("--users", "--replace"), "--rescue-password")
	if got, want := fmt.Sprint(n1.do("ACL", "LIST")), fmt.Sprint(old.do("ACL", "LIST")); got != want {
		t.Errorf("the users are %s, want %s", got, want)
	}
}

// TestRestoreIntoAStricterCluster: a key keeps more siblings than a client may write, the default
// user keeps its password, and the bookkeeping of a copy stays behind.
func TestRestoreIntoAStricterCluster(t *testing.T) {
	t.Parallel()
	old, n1, dir := startCluster(t, 1).n(1), startCluster(t, 1, "--max-siblings", "2").n(1), t.TempDir()
	sendAll(t, old.rdb(), "DPUT cart milk", "DPUT cart eggs", "DPUT cart bread", "SET dynaring:copy:lease x")
	wantSummary(t, dynaring(t, "backup", dir, "-a", old.addr()), "Saved")

	wantFailure(t, "a stray argument", dynaring(t, "restore", dir, "replace", "-a", n1.addr()), `unexpected argument "replace"`)
	wantSummary(t, dynaring(t, "restore", dir, "-a", n1.addr()), "dynaring at "+n1.addr())
	wantContents(t, n1, map[string]string{`0 "cart"`: "string -1 bread"})
	if got := fmt.Sprint(n1.do("DGET", "cart")); !strings.Contains(got, "milk") || !strings.Contains(got, "eggs") {
		t.Errorf("a key beyond the limit has the siblings %s", got)
	}

	n1.changeUsers("SETUSER", "default", ">secret")
	restored := dynaring(t, "restore", dir, "-a", n1.addr(), "--pass", "secret", "--users", "--replace")
	wantFailure(t, "an open default user", restored, "NO PASSWORD", "ACL SETUSER default ", ">YOUR-PASSWORD")
	wantFailure(t, "no password", dynaring(t, "restore", dir, "-a", n1.addr()), "nothing was restored", "password")
}

// pipedRestore is a restore that reads its file from the test.
type pipedRestore struct {
	*exec.Cmd
	input  io.WriteCloser
	stderr bytes.Buffer
}

func startPipedRestore(t *testing.T, s *server) *pipedRestore {
	t.Helper()
	p := &pipedRestore{Cmd: exec.CommandContext(t.Context(), binary, "restore", "-", "-a", s.addr())}
	p.Env, p.Stderr = launch.Environ(), &p.stderr
	var err error
	if p.input, err = p.StdinPipe(); err == nil {
		err = p.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// feedUntilStored sends a part of the file, and waits until the cluster has more keys than before.
func (p *pipedRestore) feedUntilStored(s *server, part []byte) {
	s.t.Helper()
	before := s.do("DBSIZE").(int64)
	if _, err := p.input.Write(part); err != nil {
		s.t.Fatal(err)
	}
	eventually(s.t, "keys are restored", func() error {
		if n, err := s.rdb().DBSize(s.t.Context()).Result(); n <= before {
			return fmt.Errorf("%d keys, %v", n, err)
		}
		return nil
	})
}

// TestRestoreSurvivesKills: a restore that was killed can be run again, and goes on when the node
// that it was given dies. No list has an element twice, even once that node is back.
func TestRestoreSurvivesKills(t *testing.T) {
	t.Parallel()
	source, c := startRedisServer(t, "--rdbcompression", "no"), startCluster(t, 3)
	var commands []string
	for i := range 1000 {
		commands = append(commands, fmt.Sprintf("RPUSH list:%d a b %01000d", i, i))
	}
	source.do(commands...)
	data, err := os.ReadFile(source.savedFile())
	if err != nil {
		t.Fatal(err)
	}
	first := startPipedRestore(t, c.n(1))
	first.feedUntilStored(c.n(2), data[:len(data)/4])
	if err := first.Process.Kill(); err != nil || first.Wait() == nil {
		t.Fatalf("the restore has ended by itself: %v\n%s", err, &first.stderr)
	}

	second := startPipedRestore(t, c.n(1))
	second.feedUntilStored(c.n(2), data[:len(data)*3/4])
	c.n(1).kill()
	_, err = second.input.Write(data[len(data)*3/4:])
	if err := cmp.Or(err, second.input.Close(), second.Wait()); err != nil || !strings.Contains(second.stderr.String(), "skipped") {
		t.Fatalf("%v\n%s", err, &second.stderr)
	}
	c.n(1).start()
	c.waitReady()
	wantContents(t, c.n(1), keyContents(t, source.rdb))
}

// TestReplayOfAnAppendOnlyDirectory: the cluster ends up as a redis-server that loads the log.
func TestReplayOfAnAppendOnlyDirectory(t *testing.T) {
	t.Parallel()
	source, c := startRedisServer(t, "--appendonly", "yes", "--appendfsync", "always"), startCluster(t, 3)
	source.do("SET flushed x", "FLUSHALL")
	source.storeEveryType("base", 5)
	source.do("SET kept-from-base 1 PX 3000", "BGREWRITEAOF")
	source.awaitRewrite()
	source.do("PERSIST kept-from-base", "SET renewed 1 PX 3000", "INCR renewed", "RENAME renewed moved", "EXPIRE moved 3600",
		"SET doomed 1 PX 3000", "INCR doomed")
	source.storeEveryType("later", 5)
	source.do("MULTI", "INCR n", "SELECT 1", "RPUSH queue a b", "EXEC", "SWAPDB 0 1", "SET brief x EX 3600", "MOVE brief 2",
		"COPY n n DB 3", "SWAPDB 1 2", "SELECT 0", "LPOP queue")
	dir := source.copiedLog()
	eventually(t, "the expiries pass", func() error { return wantNoKey(t, source.rdb(2), "doomed") })
	source.kill()
	source.start() // the log of Redis 7.0 lacks how much a group has read

	n1 := c.n(1)
	wantFailure(t, "a filter", dynaring(t, "restore", dir, "-a", n1.addr(), "--match", "n"), "replayed whole")
	wantSummary(t, dynaring(t, "restore", dir, "-a", n1.addr(), "--dry-run"), "to replay")
	wantSummary(t, dynaring(t, "restore", dir, "-a", n1.addr()), "replayed")
	wantFailure(t, "a second time", dynaring(t, "restore", dir, "-a", n1.addr()), "empty cluster only")
	wantContents(t, c.n(2), keyContents(t, source.rdb))
}

// TestReplayOfAnOddLog: only writes are replayed, and a cut tail is not passed over in silence.
func TestReplayOfAnOddLog(t *testing.T) {
	t.Parallel()
	n1, log := startCluster(t, 1).n(1), ""
	future := fmt.Sprint(time.Now().Add(time.Hour).Unix())
	for _, command := range []string{"SET a 1", "FLUSHALL", "SET b 1", "ACL SETUSER guest on", "JSON.SET doc $ 1", "EXPIREAT b " + future} {
		words := strings.Fields(command)
		log += fmt.Sprintf("*%d\r\n", len(words))
		for _, w := range words {
			log += fmt.Sprintf("$%d\r\n%s\r\n", len(w), w)
		}
	}
	file := filepath.Join(t.TempDir(), "appendonly.aof")
	if err := os.WriteFile(file, []byte(log+"*2\r\n$4\r\nINCR"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, "the replay", dynaring(t, "restore", file, "-a", n1.addr()), `"JSON.SET" on "doc"`, `"ACL"`, "cut off", "FLUSHALL")
	wantContents(t, n1, map[string]string{`0 "b"`: "string " + future + "000 1"})
	if err := n1.hasUsers("default"); err != nil {
		t.Error(err)
	}
}

// The log of a master that has given slots away brings none of their keys back.
func TestReplayOfAnAtomicSlotMigration(t *testing.T) {
	t.Parallel()
	from, taker := startRedis8Cluster(t, "--appendonly", "yes", "--appendfsync", "always")
	from.do("SET b moves", "SET a stays") // the slots 3300 and 15495
	taker.do("CLUSTER MIGRATION IMPORT 1 8000")
	eventually(t, "the slots are trimmed", func() error {
		log, err := os.ReadFile(from.pathOf("appendonlydir/appendonly.aof.1.incr.aof"))
		if !strings.Contains(string(log), "TRIMSLOTS") {
			return fmt.Errorf("the log is %q, %v", log, err)
		}
		return nil
	})
	from.do("SET {a}later 1")
	for master, want := range map[*redisServer]string{from: "0:a 0:{a}later", taker: "0:b"} {
		log := master.pathOf("appendonlydir")
		master.kill()
		n1 := startCluster(t, 1).n(1)
		wantSummary(t, dynaring(t, "restore", log, "-a", n1.addr()))
		if got := listKeys(t, &redisServer{t: t, addr: n1.addr()}); got != want {
			t.Errorf("the cluster has %q, want %q", got, want)
		}
	}
}
