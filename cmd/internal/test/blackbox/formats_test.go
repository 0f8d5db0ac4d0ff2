package blackbox

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// newestFormat is the format that this program writes.
const newestFormat = 10

// storedNodes are the stored directories of clusters with one member, n1.
var storedNodes = []storedDirectory{
	{"format2", hasStrings},            // written by commit 75e6c5a5
	{"format3", hasHashes},             // b89b0c0a
	{"format3-lists", hasLists},        // cdbb27bd
	{"format4", hasFieldExpiry},        // c320fe1d, release 0.9.0
	{"format5", hasFieldExpiry},        // 3ac5f875, release 0.10.0
	{"format6", hasRenewals},           // 33fa4a8b, release 0.11.0
	{"format7", hasRenewals},           // 5c079c74, release 0.12.0
	{"format8", hasSiblingRows},        // a34e1ada, release 0.13.0
	{"format8-0.14.0", hasSiblingRows}, // a3f13ef5, release 0.14.0
	{"format9", hasSiblingRows},        // 06a64b61, release 0.15.0
}

// storedClusters are the stored directories of clusters with three members.
var storedClusters = []storedDirectory{
	{"format3-cluster", hasLists},    // written by commit cdbb27bd
	{"format7-cluster", hasRenewals}, // 5c079c74, release 0.12.0
}

// TestDirectoriesOfOlderFormats: this program opens the data directories of earlier releases,
// finds all their data, continues their counters, and finds everything again after a restart.
func TestDirectoriesOfOlderFormats(t *testing.T) {
	t.Parallel()
	for _, stored := range storedNodes {
		t.Run(stored.name, func(t *testing.T) {
			t.Parallel()
			s := newServer(t, "n1", freePorts(t, 1), "--max-key", "1MiB")
			if *writeWith != "" {
				stored.writeNode(s)
			}
			s.unpackDirectory(stored.name)
			for range 2 {
				s.startAlone()
				eventually(t, "the format is raised", s.hasFormat(newestFormat))
				s.wantStored(stored.has)
				if got := s.do("INCR", "count"); got != int64(9) {
					t.Errorf("INCR: %v, want 9", got)
				}
				s.do("DECR", "count")
				if n, popped := s.do("RPUSH", "list", "a"), s.do("LPOP", "list"); n != int64(1) || popped != "a" {
					t.Errorf("a new list: RPUSH %v, LPOP %v", n, popped)
				}
				s.terminate()
			}
		})
	}
}

// TestOfflineUpgrade: a stopped cluster of a release that shares no protocol version with this one starts
// again with all its data. Stored members dial the addresses that they remember, so they run in a lab:
// its addresses are the same in every run, and belong to no other test.
func TestOfflineUpgrade(t *testing.T) {
	t.Parallel()
	clusters := storedClusters
	if !testenv.IsLong() {
		clusters = clusters[:1]
	}
	for _, stored := range clusters {
		t.Run(stored.name, func(t *testing.T) {
			t.Parallel()
			c := newLab(t, 3, "--max-key", "1MiB")
			if *writeWith != "" {
				stored.writeCluster(c.cluster)
			}
			for _, s := range c.nodes {
				s.unpackDirectory(stored.ofMember(s))
				s.start()
			}
			c.waitReady()
			for _, s := range c.nodes {
				eventually(t, "the format is raised", s.hasFormat(newestFormat))
				s.wantStored(stored.has)
				if strings.Contains(s.log(), "stale copy") {
					t.Errorf("%s takes its directory for a stale copy", s.name)
				}
			}
		})
	}
}

// TestPreviousReleaseRefusesTheFormat: the previous release reports that it cannot read this
// program's data directory, and leaves it unchanged. If both have one format, it finds all the data.
func TestPreviousReleaseRefusesTheFormat(t *testing.T) {
	t.Parallel()
	previous, s := previousProgram(t), newServer(t, "n1", freePorts(t, 1))
	s.startAlone()
	s.store(hasFieldExpiry)
	s.terminate()
	s.program = previous
	if newestFormat != previousFormat {
		s.start()
		wantEnd(t, s, 1, fmt.Sprintf("it is in format %d and this program reads format", newestFormat))
		s.program = binary
	}
	s.startAlone()
	s.wantStored(hasFieldExpiry)
}

// startAlone starts the only member of a cluster, and waits until it serves.
func (s *server) startAlone() {
	s.t.Helper()
	s.start()
	eventually(s.t, "it serves", func() error { return s.sees(1) })
}

// hasFormat returns a check that the node's data directory has a format.
func (s *server) hasFormat(format int) func() error {
	return func() error {
		text, err := os.ReadFile(filepath.Join(s.dataDir(), "DYNARING"))
		if err == nil && !strings.HasSuffix(string(text), fmt.Sprintf("format %d\n", format)) {
			err = fmt.Errorf("%q", text)
		}
		return err
	}
}
