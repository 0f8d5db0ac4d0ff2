package sim

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/rdbsync"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

// With three of six nodes dead, the status, scans and backups name the same slots, and yield every key of the others.
func TestScansAndBackupsNameLostSlots(t *testing.T) {
	inCluster(t, []string{"n1", "n2", "n3", "n4", "n5", "n6"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
		succeed(t, c.AwaitSettled())
		const keys = 300
		for i := range keys {
			_, err := ask("n1", "SET", fmt.Sprint(i), "v")
			succeed(t, err)
		}
		succeed(t, c.AwaitSettled())
		c.mustFault(t, "stop n4", "stop n5", "stop n6")
		time.Sleep(30 * time.Second)

		saved, lost := c.fetchPartial(t)
		want := map[string]bool{}
		for i := range keys {
			key := fmt.Sprint(i)
			if slot := ring.Slot([]byte(key)); !slices.ContainsFunc(lost, func(r ring.Range) bool { return r.Lo <= slot && slot <= r.Hi }) {
				if want[key] = true; !saved[key] {
					t.Errorf("the backup lacks the key %s, but does not name slot %d", key, slot)
				}
			}
		}
		if len(want) == 0 || len(saved) <= len(want) || len(saved) == keys {
			t.Fatalf("%d keys have a quorum, and %d are saved: some more, but not all, have one owner", len(want), len(saved))
		}
		for _, words := range [][]string{{"DBSIZE"}, {"KEYS", "*"}, {"FLUSHALL"}} {
			if _, err := ask("n1", words...); err == nil || !strings.Contains(err.Error(), route.DescribeSlots(lost)) {
				t.Errorf("%v answers %v, want %s", words, err, route.DescribeSlots(lost))
			}
		}
		reply, err := ask("n1", "DCLUSTER", "STATUS")
		succeed(t, err)
		status, err := report.Parse(reply)
		succeed(t, err)
		if found := fmt.Sprint(status.Findings()); !strings.Contains(found, "backups fail, because too few replicas are up for "+route.DescribeSlots(lost)) {
			t.Errorf("the status says %s, want %s", found, route.DescribeSlots(lost))
		}
		for _, section := range []string{"keyspace", "default"} {
			if info, err := ask("n1", "INFO", section); !strings.Contains(fmt.Sprint(info), "\nunavailable_slots:") {
				t.Errorf("INFO %s answers %v, %v", section, info, err)
			}
		}

		scanned := map[string]bool{}
		for cursor, done := "0", false; !done; done = cursor == "0" {
			reply, err := ask("n1", "SCAN", cursor)
			if err != nil {
				if !strings.Contains(err.Error(), route.DescribeSlots(lost)) {
					t.Fatalf("SCAN answers %v, want %s", err, route.DescribeSlots(lost))
				}
				if cursor != "0" && !strings.HasSuffix(err.Error(), "counted from this cursor on") {
					t.Errorf("SCAN %s does not say why it may count fewer slots: %v", cursor, err)
				}
				cursor, lost = fmt.Sprint((lost[0].Hi+1)%ring.Slots), lost[1:]
				continue
			}
			cursor = fmt.Sprint(reply.([]any)[0])
			for _, key := range reply.([]any)[1].([]any) {
				scanned[fmt.Sprint(key)] = true
			}
		}
		if !maps.Equal(scanned, want) || len(lost) > 0 {
			t.Errorf("SCAN finds %d of %d keys, and passes the slots %v", len(scanned), len(want), lost)
		}
	})
}

// fetchPartial returns the keys in a partial backup by n1, and the slots that its header names.
func (c *Cluster) fetchPartial(t *testing.T) (keys map[string]bool, lacks []ring.Range) {
	conn, err := c.Net.Host("backup", "127.0.2.31").Dial(context.Background(), c.Node("n1").Addr())
	succeed(t, err)
	defer conn.Close()
	stream, err := rdbsync.FetchWith(conn, rdbsync.Options{Partial: true})
	succeed(t, err)
	file, err := rdbfile.NewReader(stream, rdbfile.Options{})
	succeed(t, err)
	for _, text := range file.Header().Promise.Lacks {
		var r ring.Range
		_, err := fmt.Sscanf(text, "%d-%d", &r.Lo, &r.Hi)
		succeed(t, err)
		lacks = append(lacks, r)
	}
	keys = map[string]bool{}
	for record, err := file.Next(); err != io.EOF; record, err = file.Next() {
		if succeed(t, err); record.Type == rdbfile.KeyRecord {
			keys[string(record.Name)] = true
		}
	}
	return keys, lacks
}

// A member that is down holds up the refill of a wiped node only in the slots that both own.
func TestRefillDuringAnOutage(t *testing.T) {
	inCluster(t, []string{"n1", "n2", "n3", "n4", "n5"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
		succeed(t, c.AwaitSettled())
		var keys []string
		for i := 0; len(keys) < 5; i++ {
			key := fmt.Sprint(i)
			if owners := ownersOf(t, ask, key); slices.Contains(owners, "n3") && slices.Contains(owners, "n4") && !slices.Contains(owners, "n5") {
				_, err := ask("n1", "SET", key, "v")
				succeed(t, err)
				keys = append(keys, key)
			}
		}
		c.mustFault(t, "stop n5", "stop n4", "wipe n4", "start n4")
		time.Sleep(time.Minute)
		c.mustFault(t, "stop n3")
		time.Sleep(detection)
		for _, key := range keys {
			if got := FormatReply(ask("n1", "GET", key)); got != "v" {
				t.Errorf("GET %s, whose quorum needs the wiped node: %s", key, got)
			}
		}
		c.mustFault(t, "start n3", "start n5")
		succeed(t, c.AwaitSettled())
	})
}
