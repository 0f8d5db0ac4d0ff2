package blackbox

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
)

// This file tests the invariant "no dropped sibling" for what takes keys to another server.

// carriedReads name the siblings that fillWithSiblings writes, as the arguments of DGET.
var carriedReads = []string{
	"cart", "survivor", "long", "user FIELD phones", "user FIELD name", "scores FIELD ann", "large FIELD 7", "large FIELD new",
}

// fillWithSiblings returns the keys that need a merge.
func fillWithSiblings(t *testing.T, s *server) (conflicts []string) {
	long := strings.Repeat("x", 40<<10)
	sendAll(t, s.rdb(), "DPUT cart milk EX 3600", "DPUT cart eggs", "DPUT cart bread", "DPUT long a"+long, "DPUT long b"+long,
		"DPUT user 1 FIELD phones", "HEXPIRE user 3600 FIELDS 1 phones", "DPUT user 2 FIELD phones", "HSET user name ann",
		"ZADD scores 2.5 ann", "DPUT scores 1 FIELD ann", "SET plain v")
	seen := s.do("DPUT", "survivor", "milk").(string)
	sendAll(t, s.rdb(), "DPUT survivor eggs CONTEXT "+seen, "DDEL survivor CONTEXT "+seen)
	for batch := range 10 { // more than the loader sends at once, and than DUMP is asked for
		fields := []any{"HSET", "large"}
		for i := range 100 {
			fields = append(fields, 100*batch+i, strings.Repeat("v", 9<<10))
		}
		s.do(fields...)
	}
	sendAll(t, s.rdb(), "HEXPIRE large 3600 FIELDS 1 7", "DPUT large b FIELD 7", "DPUT large 1 FIELD new", "DPUT large 2 FIELD new")
	return []string{"cart", "long", "user", "scores", "large"}
}

// describeSiblings returns the values that DGET shows, whether each expires, and the value of plain reads.
func describeSiblings(s *server, reads ...string) (text string) {
	for _, read := range reads {
		var values []string
		for _, v := range s.do(words("DGET " + read + " WITHCLOCKS")...).([]any)[1].([]any) {
			values = append(values, fmt.Sprintf("%.8s/%v", v.([]any)[0], v.([]any)[3].(int64) > 0))
		}
		slices.Sort(values)
		get := "GET " + read
		if key, field, ok := strings.Cut(read, " FIELD "); ok {
			get = map[any]string{"zset": "ZSCORE ", "hash": "HGET ", "none": "HGET "}[s.do("TYPE", key)] + key + " " + field
		}
		text += fmt.Sprintf("%s: %v %.8v\n", read, values, s.rdb().Do(s.t.Context(), words(get)...).Val())
	}
	return text
}

func migrateArgs(addr string, keys ...string) []any {
	host, port, _ := net.SplitHostPort(addr)
	return slices.Concat([]any{"MIGRATE", host, port, "", 0, 60000, "COPY", "REPLACE", "KEYS"}, words(strings.Join(keys, " ")))
}

func TestSiblingsReachAnotherCluster(t *testing.T) {
	t.Parallel()
	source, target, dir := startCluster(t, 1).n(1), startCluster(t, 1).n(1), t.TempDir()
	keys := append(fillWithSiblings(t, source), "survivor", "plain")
	want := describeSiblings(source, carriedReads...)
	for way, carry := range map[string]func(){
		"MIGRATE": func() { source.do(migrateArgs(target.addr(), keys...)...) },
		"copy":    func() { wantSummary(t, dynaring(t, "copy", source.addr(), target.addr(), "--verify"), "") },
		"backup": func() {
			wantSummary(t, dynaring(t, "backup", dir, "-a", source.addr()), "the siblings of 5 keys")
			wantSummary(t, dynaring(t, "restore", dir, "-a", target.addr()), "Restored")
			wantSummary(t, dynaring(t, "restore", dir, "-a", target.addr()), "7 keys, skipped") // they are equal
		},
	} {
		target.do("FLUSHALL")
		if carry(); describeSiblings(target, carriedReads...) != want {
			t.Errorf("after %s, the target has\n%swant\n%s", way, describeSiblings(target, carriedReads...), want)
		}
		wantSame(t, source.addr(), target.addr())
		target.do("DPUT", "survivor", "tea", "PXAT", 1)
		if got := target.do("GET", "survivor"); got != "eggs" {
			t.Errorf("after %s, a dead sibling hides the value: %v", way, got)
		}
	}

	sendAll(t, target.rdb(), "SET cart bread", "HSET user phones 2", "HSET large new 2")
	wantFailure(t, "fewer siblings", dynaring(t, "copy", source.addr(), target.addr(), "--verify-only"),
		"3 differences", `"cart"`, `"user"`, `"large"`, "other siblings")
	wantFailure(t, "fewer siblings", dynaring(t, "restore", dir, "-a", target.addr()), `"cart"`, `"user"`, `"large"`)
}

func TestRedisIsRefusedSiblingsByName(t *testing.T) {
	t.Parallel()
	source, target, dir := startCluster(t, 1).n(1), startRedisServer(t), t.TempDir()
	conflicts := fillWithSiblings(t, source)
	var names []string
	for _, key := range conflicts {
		names = append(names, fmt.Sprintf("%q", key))
	}
	wantSummary(t, dynaring(t, "backup", dir, "-a", source.addr()), "Saved")
	for way, carry := range map[string]func(){
		"copy":    func() { wantFailure(t, "copy", dynaring(t, "copy", source.addr(), target.addr), names...) },
		"restore": func() { wantFailure(t, "restore", dynaring(t, "restore", dir, "-a", target.addr), names...) },
		"MIGRATE": func() {
			for i, key := range conflicts {
				err := source.rdb().Do(t.Context(), migrateArgs(target.addr, "plain", key, "survivor")...).Err()
				if !strings.Contains(fmt.Sprint(err), names[i]+" has siblings") {
					t.Errorf("MIGRATE of %s: %v", key, err)
				}
			}
		},
	} {
		target.do("FLUSHALL")
		carry()
		got := target.rdb(0).Keys(t.Context(), "*").Val()
		if slices.Sort(got); !slices.Equal(got, []string{"plain", "survivor"}) {
			t.Errorf("after %s, Redis has the keys %q", way, got)
		}
	}
}

// Before release 0.15.0, DPUT left no mark. A backup still has all that DGET shows, and a
// restore shows plain reads no more than they saw. Redis gets the newest of such siblings, as it does of concurrent SETs.
func TestBackupOfSiblingsWithoutTheMark(t *testing.T) {
	t.Parallel()
	s, redis, dir := startCluster(t, 1).n(1), startRedisServer(t), t.TempDir()
	// These payloads of DDUMP have milk and eggs, and milk under a value that has expired.
	s.do("RESTORE", "cart", "0", "\xc8\x00\x04eggs\x02\x00\x00\x04milk\x00\x00\x00\x06\x00\xa1zc\x90\x14,8\x18")
	s.do("RESTORE", "hidden", "1", "\xc8\x00\x00\x02\x00\x00\x04milk\x00\x00\x00\x06\x00\xa6\xc4\xe1\xf1k\xba\xa6\xde", "ABSTTL")
	const want = "cart: [eggs/false milk/false] eggs\nhidden: [milk/false] <nil>\n"
	wantSummary(t, dynaring(t, "backup", dir, "-a", s.addr()), "Saved")
	s.do("FLUSHALL")
	wantSummary(t, dynaring(t, "restore", dir, "-a", s.addr()), "Restored")
	if got := describeSiblings(s, "cart", "hidden"); got != want {
		t.Errorf("the cluster has\n%swant\n%s", got, want)
	}
	wantSummary(t, dynaring(t, "restore", dir, "-a", redis.addr), "only the newest value")
	wantSame(t, s.addr(), redis.addr)
}
