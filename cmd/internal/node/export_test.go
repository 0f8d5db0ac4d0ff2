package node

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/nodetest"
	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/resp/rdbsync"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// syncAs returns the summary of the file that a user without a password gets.
func syncAs(t *testing.T, dial fidelity.Dial, user string) (rdbfile.Summary, error) {
	conn, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	io.WriteString(conn, "AUTH "+user+" any\r\n")
	if _, err := io.ReadFull(conn, make([]byte, len("+OK\r\n"))); err != nil {
		t.Fatal(err)
	}
	file, err := rdbsync.Fetch(conn)
	if err != nil {
		return rdbfile.Summary{}, err
	}
	return rdbfile.Verify(file)
}

func TestSync(t *testing.T) {
	t.Parallel()
	n, dial := runServing(t)
	for _, line := range []string{
		"SET a 1", "DPUT b x", "DPUT b y", "SET gone 1", "DEL gone",
		"ACL SETUSER app on nopass ~* +@all -@admin",
		"ACL SETUSER partial on nopass ~a* +@all",
		"ACL SETUSER split on nopass +sync +replconf (~* +get)",
		"ACL SETUSER backup on nopass %R~* +sync +replconf",
	} {
		if reply := nodetest.SendInline(t, dial, line); strings.HasPrefix(reply, "-") {
			t.Fatal(line, reply)
		}
	}
	for user, getsUsers := range map[string]bool{"default": true, "backup": false} {
		got, err := syncAs(t, dial, user)
		if err != nil || got.Keys != 2 || got.Siblings != 1 || got.Users != getsUsers || !got.Promise.Moment || got.Header.Cluster != n.clusterID() {
			t.Errorf("%s got %+v, %v", user, got, err)
		}
	}
	for _, user := range []string{"app", "partial", "split"} {
		if _, err := syncAs(t, dial, user); err == nil || !strings.HasPrefix(err.Error(), "NOPERM") {
			t.Errorf("%s got %v", user, err)
		}
	}
	if reply := nodetest.SendInline(t, dial, "SYNC"); !strings.Contains(reply, "cannot be a replica") {
		t.Errorf("a replica got %q", reply)
	}
}

// damageRow overwrites a key's row on a node, or else the first row of its fields.
func damageRow(t *testing.T, n *Node, key string, field bool) {
	row := rowkey.AppendCell(nil, ring.Slot([]byte(key)), 0, []byte(key))
	if field {
		from, to := rowkey.AllFieldRows(row)
		n.store.Scan(t.Context(), from, to, 1, func(at, _ []byte, _ error) (bool, error) {
			row = bytes.Clone(at)
			return false, nil
		})
	}
	b := n.store.NewBatch()
	b.Set(row, []byte("no cell"))
	if err := n.store.Write(b); err != nil {
		t.Fatal(err)
	}
}

func TestExportReadsDamagedKeysFromOtherOwners(t *testing.T) {
	t.Parallel()
	nodes, _ := launcher(nil).ServeThree(t)
	client := clientOf(t, nodes[0], 2).Conn()
	defer client.Close()
	do := func(args ...any) {
		if err := client.Do(t.Context(), args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	do("DQUORUM", "W", 3)
	do("SET", "string", "v")
	for i := range 8 {
		do("HSET", "split", i, strings.Repeat("v", 10<<10))
		do("HSET", "paged", i, strings.Repeat("v", 100<<10))
	}
	var intact, repaired bytes.Buffer
	if _, err := nodes[0].exporter.Export(t.Context(), &intact); err != nil {
		t.Fatal(err)
	}
	damageRow(t, nodes[0], "string", false)
	damageRow(t, nodes[0], "split", true)
	damageRow(t, nodes[0], "paged", true)
	got, err := nodes[0].exporter.Export(t.Context(), &repaired)
	if err != nil || got.Keys != 3 || !got.OneMoment || repaired.Len() != intact.Len() {
		t.Errorf("got %+v, %v; want %d bytes", got, err, intact.Len())
	}
}

func TestExportFailsIfTheOnlyCopyIsDamaged(t *testing.T) {
	t.Parallel()
	n, dial := runServing(t)
	nodetest.SendInline(t, dial, "SET precious v")
	damageRow(t, n, "precious", false)
	if _, err := syncAs(t, dial, "default"); err == nil || !strings.Contains(err.Error(), `"precious" in database 0`) {
		t.Errorf("got %v", err)
	}
}
