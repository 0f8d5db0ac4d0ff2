package cluster

import (
	"bytes"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

func TestTableLeavesEmptyColumnsOut(t *testing.T) {
	rows, err := report.ParseRecords([]any{
		[]any{"name", "n1", "zone", "", "slots", int64(16384), "peers", []any{"n2", "n3"}},
		[]any{"name", "n2", "zone", "", "slots", nil},
	})
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := table(&b, rows); err != nil {
		t.Fatal(err)
	}
	want := "NAME  SLOTS  PEERS\nn1    16384  n2,n3\nn2    -      -\n"
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

func TestTablePutsWideColumnsLast(t *testing.T) {
	long := strings.Repeat("0-1,", 20)
	rows, err := report.ParseRecords([]any{[]any{"kind", "ready", "detail", long, "name", "n1"}})
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := table(&b, rows); err != nil {
		t.Fatal(err)
	}
	if want := "KIND   NAME  DETAIL\nready  n1    " + long + "\n"; b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}
