package main

import (
	"os"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/ring/upgrade"
)

func TestNameVersion(t *testing.T) {
	t.Parallel()
	for module, want := range map[string]string{
		"v0.9.0":                                     "0.9.0",
		"v1.0.0-rc.1":                                "1.0.0-rc.1",
		"v0.9.0+dirty":                               "0.9.0+dirty",
		"v0.0.0-20260101120000-44e1fd28abcd":         "0.9.0+44e1fd28",
		"v0.9.1-0.20260101120000-44e1fd28abcd":       "0.9.0+44e1fd28",
		"v0.9.1-0.20260101120000-44e1fd28abcd+dirty": "0.9.0+44e1fd28.dirty",
		"(devel)":                                    "0.9.0+devel",
		"":                                           "0.9.0+devel",
	} {
		if got := nameVersion("0.9.0", module); got != want {
			t.Errorf("module version %q: got %q, want %q", module, got, want)
		}
	}
}

func TestUpgradePageHasTheRelease(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/operate/upgrade.md")
	if err != nil {
		t.Fatal(err)
	}
	if row := "\n| " + strings.TrimSpace(release) + " |"; !strings.Contains(string(page), row) {
		t.Errorf("the table of releases has no row %q", row)
	}
}

func TestGateKnowsTheReleases(t *testing.T) {
	t.Parallel()
	if this, previous := upgrade.ReleaseOf(strings.TrimSpace(release)), upgrade.ReleaseOf(peer.OldestRelease); this != upgrade.ThisRelease || previous != upgrade.PreviousRelease {
		t.Errorf("ring/upgrade/release.go must name %s and %s", this, previous)
	}
	if peer.Newest != peer.Oldest+1 {
		t.Error("each release needs a protocol version of its own, or --compatible-with holds nothing")
	}
}
