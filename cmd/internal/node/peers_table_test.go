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
	kinds := len(regexp.MustCompile(`(?m)^\tKind[A-Z]`).FindAll(source, -1)) // numbered from 1
	m := new(Node).newMux()
	for kind := range 256 {
		if got, want := m.Handles(uint8(kind)), 1 <= kind && kind <= kinds; got != want {
			t.Errorf("kind %d has a handler: %v, want %v", kind, got, want)
		}
	}
}
