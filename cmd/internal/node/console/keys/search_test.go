package keys

import (
	"context"
	"net/url"
	"strconv"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// endlessKeyspace answers SCAN for a database in which the user may read nothing.
type endlessKeyspace struct{ scanned int }

func (k *endlessKeyspace) Run(_ context.Context, _ uint8, args [][]byte) []byte {
	count, _ := strconv.Atoi(string(args[5])) // SCAN cursor MATCH pattern COUNT count
	k.scanned += count
	return proto.AppendValue(nil, []any{strconv.Itoa(k.scanned), []string{"secret"}}, 2)
}

func (k *endlessKeyspace) Allows([][]byte) bool { return false }

func TestSearchEndsWithALinkThatGoesOn(t *testing.T) {
	t.Parallel()
	var keyspace endlessKeyspace
	query := url.Values{"match": {"s*"}, "db": {"2"}, "siblings": {"3"}}
	data, err := loadSearch(&frame.Request{Context: t.Context(), Query: query, Client: &keyspace, Databases: 16})
	if err != nil {
		t.Fatal(err)
	}
	p, want := data.(*searchPage), "keys?cursor="+strconv.Itoa(keyspace.scanned)+"&db=2&match=s%2A&siblings=3"
	if len(p.Found) > 0 || p.Next != want || keyspace.scanned > maxScannedKeys+maxScanCount {
		t.Errorf("after %d keys it has found %v, and goes on at %q", keyspace.scanned, p.Found, p.Next)
	}
}
