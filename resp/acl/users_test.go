package acl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestIDChangesOnlyByDeletion(t *testing.T) {
	t.Parallel()
	first := tableWith(t, testParser, "on")
	id := first.Lookup("u").ID()
	deleted, _ := first.Without("u", "unknown")
	again, _ := testParser.SetUser(deleted, "u", "on")
	if again.Lookup("u").ID() == id || again.Equal(first) {
		t.Error("a new user has the ID of the deleted one")
	}
	reset, _ := testParser.SetUser(again, "u", "reset")
	for _, later := range []*Users{reset, again.ReplaceAll(first), again.WithRequirePass("a")} {
		if later.Lookup("u").ID() != again.Lookup("u").ID() {
			t.Error("a change has changed the ID")
		}
	}
}

func TestLoadRenewsTheIDOfWhoLosesALogin(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, after string
		renewed       bool
	}{
		{"on >a", "on >a", false}, {"on >a +get", "on >a >b ~k", false}, {"on >a", "on nopass", false},
		{"on nopass", "on nopass", false}, {"off >a", "off >b", false},
		{"on >a >b", "on >b", true}, {"on >a", "off >a", true}, {"on nopass", "on >a", true},
	} {
		before, file := tableWith(t, testParser, c.before), tableWith(t, testParser, c.after)
		after := before.Load(file)
		if u := after.Lookup("u"); !u.Equal(file.Lookup("u")) || (u.ID() != before.Lookup("u").ID()) != c.renewed {
			t.Errorf("%+v: got %s with ID %d", c, fileOf(after), u.ID())
		}
	}
}

func TestDefaultUserStays(t *testing.T) {
	t.Parallel()
	if _, err := tableWith(t, testParser, "").Without("u", DefaultName); err != ErrRemoveDefault {
		t.Errorf("got %v", err)
	}
}

func TestWithRequirePass(t *testing.T) {
	t.Parallel()
	if u := Initial().WithRequirePass("a").Default(); !u.Accepts([]byte("a")) || u.Accepts([]byte("b")) || !u.Unrestricted() {
		t.Errorf("got %s", testCatalog.FormatLine(u))
	}
	users, _ := testParser.SetUser(Initial(), DefaultName, ">b")
	if u := users.WithRequirePass("a").Default(); !u.Accepts([]byte("a")) || !u.Accepts([]byte("b")) {
		t.Errorf("got %s", testCatalog.FormatLine(u))
	}
	if users.Default().Accepts([]byte("a")) || !Initial().WithRequirePass("").Default().NoPassword() {
		t.Error("the password has entered the cluster's table")
	}
}

func TestLimitsOfATable(t *testing.T) {
	t.Parallel()
	var file strings.Builder
	for i := range MaxUsers - 1 {
		fmt.Fprintf(&file, "user application-%d on >a ~app:%[1]d:* &app:%[1]d:* +@all -@dangerous\n", i)
	}
	full, err := testParser.ParseLines(SplitLines("f", file.String()))
	if err != nil || full.Len() != MaxUsers {
		t.Fatal(err)
	}
	if _, err := testParser.SetUser(full, "one-more"); !errors.Is(err, ErrTooManyUsers) {
		t.Errorf("got %v", err)
	}
	for i := 0; err == nil; i++ {
		full, err = testParser.SetUser(full, fmt.Sprint("application-", i), "+get|"+strings.Repeat("k", MaxUserBytes/2))
	}
	if !errors.Is(err, ErrTableTooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestDifferences(t *testing.T) {
	t.Parallel()
	a, _ := testParser.ParseLines(SplitLines("a", "user same +get +incr\nuser changed on\nuser only-a"))
	b, _ := testParser.ParseLines(SplitLines("b", "user same +incr +get\nuser changed off\nuser b-only"))
	if got := testCatalog.Differences(a, b); !slices.Equal(got, []string{"b-only", "changed", "only-a"}) {
		t.Errorf("got %q", got)
	}
}
