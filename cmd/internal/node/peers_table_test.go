package node

import (
	"os"
	"regexp"
	"testing"
)

// A second handler for a kind would make newMux panic.
func TestEachKindHasOneHandler(t *testing.T) {
	source, err := os.ReadFile("../../../ring/peer/kind.go")
	if err != nil {
		t.Fatal(err)
	}
	kinds := regexp.MustCompile(`(?m)^\t(Kind[A-Z]|_)`).FindAllString(string(source), -1) // numbered from 1
	m := new(Node).newMux(t.Context())
	for kind := range 256 {
		if got, want := m.Handles(uint8(kind)), 1 <= kind && kind <= len(kinds) && kinds[kind-1] != "\t_"; got != want {
			t.Errorf("kind %d has a handler: %v, want %v", kind, got, want)
		}
	}
}
