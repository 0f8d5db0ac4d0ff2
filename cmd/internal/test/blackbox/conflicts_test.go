package blackbox

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// This file tests how conflicts are found, and how a backup brings old values back as conflicts.

// scanWith returns the keys of a whole SCAN with some options at some servers, sorted.
func scanWith(t *testing.T, options string, servers ...*redis.Client) string {
	t.Helper()
	var keys []string
	for _, client := range servers {
		for cursor := ""; cursor != "0"; {
			reply, err := client.Do(t.Context(), words(fmt.Sprintf("SCAN 0%s %s", cursor, options))...).Slice()
			if err != nil {
				t.Fatalf("SCAN %s: %v", options, err)
			}
			for _, key := range reply[1].([]any) {
				keys = append(keys, key.(string))
			}
			cursor = reply[0].(string)
		}
	}
	slices.Sort(keys)
	return strings.Join(keys, " ")
}

func TestScanFindsSiblings(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	s := c.n(1)
	fillWithSiblings(t, s)
	sendAll(t, s.rdb(), "DPUT expired a", "DPUT expired b PXAT 1", "INCR counter", "ACL SETUSER finder on >secret +scan")
	for options, want := range map[string]string{
		"SIBLINGS 2 COUNT 1":       "cart long",
		"SIBLINGS 3":               "cart",
		"SIBLINGS 1":               "cart counter expired long plain survivor",
		"MATCH l* SIBLINGS 2":      "long",
		"SIBLINGS 2 TYPE string":   "cart long",
		"TYPE hash SIBLINGS 1":     "",
		"SIBLINGS 999999999999999": "",
	} {
		if got := scanWith(t, options, c.n(2).rdb()); got != want {
			t.Errorf("SCAN with %s finds %q, want %q", options, got, want)
		}
	}
	if got := scanWith(t, "SIBLINGS 2", s.clusterPort(), c.n(2).clusterPort(), c.n(3).clusterPort()); got != "cart long" {
		t.Errorf("the cluster ports find %q", got)
	}
	options := s.options()
	options.Username, options.Password = "finder", "secret"
	finder := redis.NewClient(options)
	defer finder.Close()
	if got := scanWith(t, "SIBLINGS 2", finder); got != "cart long" {
		t.Errorf("a user who may only scan finds %q", got)
	}

	const script = `redis.call('SET', KEYS[1], 'merged') redis.call('DPUT', KEYS[2], 'other') redis.call('HSET', KEYS[3], 'f', 'v')
		local keys = redis.call('SCAN', 0, 'COUNT', 1000, 'SIBLINGS', 2)[2]
		table.sort(keys)
		return table.concat(keys, ' ')`
	if got := s.do("EVAL", script, 3, "cart", "plain", "user"); got != "long plain" {
		t.Errorf("after its own writes, a script finds %q", got)
	}
	_, err := s.try("SCAN", 0, "SIBLINGS", 0)
	wantError(t, err, "ERR SIBLINGS must be at least")
}

func TestRestoreMerges(t *testing.T) {
	t.Parallel()
	s, dir := startCluster(t, 1).n(1), t.TempDir()
	sendAll(t, s.rdb(), "DPUT cart milk", "DPUT cart eggs", "DPUT lost tea", "SET same v", "INCR visits", "HSET user name ann")
	wantSummary(t, dynaring(t, "backup", dir, "-a", s.addr()), "Saved")
	sendAll(t, s.rdb(), "SET cart bread", "DEL lost", "INCR visits", "HSET user name bob")

	wantFailure(t, "two flags", dynaring(t, "restore", dir, "-a", s.addr(), "--merge", "--replace"), "choose one")
	wantFailure(t, "Redis", dynaring(t, "restore", dir, "-a", startRedisServer(t).addr, "--merge"), "cannot hold siblings")
	wantSummary(t, dynaring(t, "restore", dir, "-a", s.addr(), "--merge", "--match", "cart", "--dry-run"), "to merge")
	wantFailure(t, "a merge", dynaring(t, "restore", dir, "-a", s.addr(), "--merge"),
		"1 key, as further siblings", `"visits" in database 0: it is or was a counter`, `"user"`, "only strings are merged")
	wantSummary(t, dynaring(t, "restore", dir, "-a", s.addr(), "--merge", "--match", "cart"), "1 key, skipped")
	const want = "cart: [bread/false eggs/false milk/false] eggs\nlost: [tea/false] tea\nvisits: [2/false] 2\nuser FIELD name: [bob/false] bob\n"
	if got := describeSiblings(s, "cart", "lost", "visits", "user FIELD name"); got != want {
		t.Errorf("the cluster has\n%swant\n%s", got, want)
	}
}
