package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/dynaring/dynaring/cmd/internal/test/sim/memdisk"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// restoredElements is how many large elements make a payload that no write has the least --request-memory for.
const restoredElements = 70

func largeValue(kind rdb.Kind) rdb.Value {
	v := rdb.Value{Kind: kind}
	if kind == rdb.Stream {
		group := rdb.Group{Name: []byte("g"), Last: rdb.ID{Ms: 50}, Read: 50, Consumers: []rdb.Consumer{{Name: []byte("c")}}}
		group.Pending = []rdb.Pending{{ID: rdb.ID{Ms: 7}, Delivered: 1, Times: 1}}
		v.Stream = &rdb.StreamData{Last: rdb.ID{Ms: restoredElements}, Added: restoredElements, Groups: []rdb.Group{group}}
	}
	for i := 1; i <= restoredElements; i++ {
		name, large := fmt.Append(nil, i), fmt.Append(nil, i, largeElement)
		switch kind {
		case rdb.List:
			v.Elements = append(v.Elements, large)
		case rdb.Hash:
			v.AddField(name, large, int64(i%2)*4102444800000)
		case rdb.SortedSet:
			v.Members, v.Scores = append(v.Members, large), append(v.Scores, float64(-i))
		case rdb.Stream:
			v.Stream.Entries = append(v.Stream.Entries, rdb.Entry{ID: rdb.ID{Ms: uint64(i)}, Pairs: [][]byte{name, large}})
		}
	}
	return v
}

func largePayload(kind rdb.Kind) string { return string(rdb.Append(nil, largeValue(kind))) }

func (s *siteRun) wantRestore(node, text string, args ...string) {
	s.t.Helper()
	if got := FormatReply(s.client(node).Do(append([]string{"RESTORE"}, args...)...)); !strings.HasPrefix(got, text) {
		s.t.Errorf("RESTORE %s answers %s, want %s", args[0], got, text)
	}
}

// A RESTORE beyond --request-memory is one change with one event, also in a pipeline. One that fails changes nothing.
func TestLargeRestoreChangesAtOnce(t *testing.T) {
	inSite(t, 4, withLeastMemory, func(s *siteRun) {
		payload := largePayload(rdb.List)
		_, others := s.ownersAndFallbacks("live")
		s.want("eu1", "RPUSH live old", "")
		s.want("eu1", "CONFIG SET notify-keyspace-events KA", "OK")
		subscriber := s.newClient("eu2")
		defer subscriber.Close()
		_, err := subscriber.Do("PSUBSCRIBE", "__keyspace@0__:*")
		succeed(t, err)
		time.Sleep(time.Second)
		s.wantRestore("eu1", "-BUSYKEY", "live", "0", payload)
		s.wantRestore("eu1", "-ERR DUMP payload", "live", "0", payload[:len(payload)-1]+"?", "REPLACE")
		s.wantRestore("eu1", "OK", "past", "5", payload, "ABSTTL")
		s.want("eu1", "LRANGE live 0 -1", "[old]")
		restore := []string{"RESTORE", "fresh", "500000", payload}
		got := FormatReply(s.client(others[0]).Pipeline([]string{"DEL", "fresh"}, restore, []string{"LLEN", "fresh"}, []string{"PERSIST", "fresh"}))
		if want := fmt.Sprintf("[(integer) 0 OK (integer) %d (integer) 1]", restoredElements); got != want {
			t.Errorf("the pipeline answers %s, want %s", got, want)
		}
		var heard []string
		for {
			message, err := redis.Strings(redis.ReceiveWithTimeout(subscriber.conn, 5*time.Second))
			if err != nil {
				break
			}
			heard = append(heard, strings.TrimPrefix(message[2], "__keyspace@0__:")+" "+message[3])
		}
		if !slices.Equal(heard, []string{"fresh restore", "fresh persist"}) {
			t.Errorf("the events are %q", heard)
		}
		s.want("eu3", "DBSIZE", "(integer) 2")
		s.besideReaders("live", 1, restoredElements, func() { s.wantRestore(others[0], "OK", "live", "0", payload, "REPLACE") })
		s.want("eu3", "TTL live", "(integer) -1")
		if dump, err := redis.String(s.client("eu2").Do("DUMP", "live")); dump != payload {
			t.Errorf("DUMP answers %d other bytes, and %v", len(dump), err)
		}
	})
}

func TestLargeRestoreOfOtherTypes(t *testing.T) {
	inSite(t, 1, withLeastMemory, func(s *siteRun) {
		all := fmt.Sprint("(integer) ", restoredElements)
		s.wantRestore("eu1", "OK", "hash", "4102444801000", largePayload(rdb.Hash), "ABSTTL")
		s.want("eu1", "HLEN hash", all)
		s.want("eu1", "EXPIRETIME hash", "(integer) 4102444801")
		s.want("eu1", "HEXPIRETIME hash FIELDS 2 69 70", "[(integer) 4102444800 (integer) -1]")
		s.wantRestore("eu1", "OK", "zset", "0", largePayload(rdb.SortedSet))
		s.want("eu1", "ZCARD zset", all)
		s.want("eu1", "ZRANK zset 70"+largeElement, "(integer) 0")
		s.wantRestore("eu1", "OK", "stream", "0", largePayload(rdb.Stream))
		s.want("eu1", "XLEN stream", all)
		s.want("eu1", "XREADGROUP GROUP g c COUNT 1 STREAMS stream >", "[[stream [[51-0")
		s.want("eu1", "XPENDING stream g", "[(integer) 2 7-0 51-0")
		s.want("eu1", "DBSIZE", "(integer) 3")

		s.wantRestore("eu1", "-ERR the request needs more memory", "string", "0", string(rdb.Append(nil, rdb.Value{String: make([]byte, 8<<20)})))
	})
}

// awaitPendingIntents waits until a node's disk has so many keys with a pending intent. The commit of a RESTORE can follow its
// first intent within 100 ms.
func (s *siteRun) awaitPendingIntents(node string, want int) {
	for began := time.Now(); s.pendingIntents(node) < want; time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			s.t.Fatalf("%s has not had %d pending intents", node, want)
		}
	}
}

func (s *siteRun) pendingIntents(node string) (n int) {
	store, err := storage.Open(storage.Options{Dir: memdisk.DataDir, FS: s.Node(node).Disk.Image(), CacheBytes: 1 << 20, MemTableBytes: 32 << 20})
	succeed(s.t, err)
	defer func() { succeed(s.t, store.Close()) }()
	succeed(s.t, store.Scan(s.t.Context(), rowkey.ExpiringStart(0, 0), rowkey.ExpiringStart(ring.Slots, 0), 0, func(_, _ []byte, err error) (bool, error) {
		n++ // no field expires in these tests
		return true, err
	}))
	return n
}

// The node of a large RESTORE is killed before its commit, and after it. The key is old or new, and nothing else is left.
func TestLargeRestoreOutlivesItsNode(t *testing.T) {
	for _, c := range []struct{ intents, length int }{{1, 1}, {2, restoredElements}} {
		inSite(t, 3, withLeastMemory, func(s *siteRun) {
			s.want("eu1", "RPUSH live old", "")
			owners, _ := s.ownersAndFallbacks("live")
			leader, origin := owners[0], owners[2]
			for _, node := range owners[:2] { // so that the steps are slow, and the reads quick
				s.Net.SetDelay(origin, node, 40*time.Millisecond, 40*time.Millisecond)
			}
			var client sync.WaitGroup
			client.Go(func() { s.wantRestore(origin, "no answer", "live", "0", largePayload(rdb.List), "REPLACE") })
			s.awaitPendingIntents(leader, c.intents)
			succeed(t, s.Crash(origin, false, 0))
			client.Wait()
			s.want(leader, "KEYS *", "[live]")
			s.want(leader, "DBSIZE", "(integer) 1")
			s.want(leader, "LLEN live", fmt.Sprint("(integer) ", c.length))
			succeed(t, s.Start(origin))
			succeed(t, s.AwaitSettled())
			s.awaitCollected(1, "eu") // the staging key
			s.want(origin, "LLEN live", fmt.Sprint("(integer) ", c.length))
		})
	}
}
