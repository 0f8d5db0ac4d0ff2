package acl

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command/spec"
)

func TestEncodingRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		users, _ := drawTable(t)
		previous, _ := drawTable(t)
		b := users.Encode()
		decoded, err := Decode(b, previous)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Decode(b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")], previous); err == nil {
			t.Fatal("a part decodes")
		}
		clear(b)
		if !decoded.Equal(users) || fileOf(decoded) != fileOf(users) {
			t.Fatalf("%s\ndecodes as\n%s", fileOf(users), fileOf(decoded))
		}
		for u := range users.All() {
			if d := decoded.Lookup(u.name); !slices.Equal(verdictsOf(d), verdictsOf(u)) || d.Unrestricted() != u.Unrestricted() {
				t.Fatalf("%s may do something else after decoding", u.name)
			}
		}
	})
}

func TestRulesRecreateAUser(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		users, _ := drawTable(t)
		other, _ := drawTable(t)
		for u := range users.All() {
			after, err := Parser{AllChannels: rapid.Bool().Draw(t, "all channels")}.SetUser(other, u.name, u.Rules()...)
			if err != nil {
				t.Fatalf("%q: %v", u.Rules(), err)
			}
			got := after.Lookup(u.name)
			if !slices.Equal(verdictsOf(got), verdictsOf(u)) || !slices.Equal(got.passwords, u.passwords) || got.Enabled() != u.Enabled() {
				t.Fatalf("%q makes %q", u.Rules(), got.Rules())
			}
		}
	})
}

// TestStoredFormIsStable: disks and other releases have these bytes.
func TestStoredFormIsStable(t *testing.T) {
	t.Parallel()
	const stored = "\x01\x00\x02" +
		"\x00\x0f\x07default\x03\x00\x01\x07\x00\x00\x00" +
		"\x00\x20\x01u\x01\x00\x02" + "\x01\x02\x00\x06@admin\x01\x03get\x01\x01\x02a*\x01\x01c" + "\x02\x00\x00\x00"
	if got := tableWith(t, testParser, "on +@all -@admin +get %R~a* &c (~*)").Encode(); string(got) != stored {
		t.Errorf("got %q", got)
	}
}

func TestOnlyHashesAreStored(t *testing.T) {
	t.Parallel()
	if b := tableWith(t, testParser, ">s3cret").WithRequirePass("s3cret").Encode(); bytes.Contains(b, []byte("s3cret")) {
		t.Errorf("got %q", b)
	}
}

func TestDecodeSharesUnchangedUsers(t *testing.T) {
	t.Parallel()
	previous := tableWith(t, testParser, "on")
	changed, _ := testParser.SetUser(previous, "v")
	if decoded, err := Decode(changed.Encode(), previous); err != nil || decoded.Lookup("u") != previous.Lookup("u") {
		t.Errorf("the user is decoded again: %v", err)
	}
}

// TestRulesOutliveReleases passes a user between this release and one with two more commands.
func TestRulesOutliveReleases(t *testing.T) {
	t.Parallel()
	later := catalogOf(append(slices.Clone(testSpecs),
		spec.Spec{Name: "newread", Group: "string", Flags: "readonly"},
		spec.Spec{Name: "newscan", Group: "string", Flags: "readonly"})...)
	here, err := Decode(tableWith(t, Parser{Commands: later}, "+@read -newscan").Encode(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if here, err = testParser.SetUser(here, "u", "+select", "-@write"); err != nil {
		t.Fatal(err)
	}
	if line := testCatalog.FormatLine(here.Lookup("u")); !strings.HasSuffix(line, " -newscan") {
		t.Errorf("the rule about the unknown command is not listed: %s", line)
	}
	there, err := Decode(here.Encode(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]Reason{"newread": Allowed, "newscan": DeniedCommand, "select": Allowed} {
		if got := there.Lookup("u").Check(parseCommand(later, line)); got.Reason != want {
			t.Errorf("%s: got %v, want %v", line, got.Reason, want)
		}
	}
}

// FuzzDecode: whatever decodes can be checked, listed, changed and stored again.
func FuzzDecode(f *testing.F) {
	f.Add(Initial().Encode())
	f.Add(tableWith(f, testParser, "on >a +@read -get +select|0 %R~a &b (~* +config)").Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		users, err := Decode(b, nil)
		if err != nil {
			return
		}
		for u := range users.All() {
			verdictsOf(u)
			testParser.SetUser(users, u.name, "-@read", "~a")
		}
		if again, err := Decode(users.Encode(), nil); err != nil || !again.Equal(users) || fileOf(again) != fileOf(users) {
			t.Fatalf("does not decode again: %v", err)
		}
	})
}
