package config

import "testing"

// File descriptors are divided among tables, peers and clients. Each gets some, and the sum
// stays within the limit.
func TestDivideFiles(t *testing.T) {
	for n, want := range map[int][2]int{256: {64, 128}, 300: {75, 161}, 1024: {256, 640}, 1 << 20: {1000, 916504}} {
		if tables, clients := divideFiles(n); tables != want[0] || clients != want[1] {
			t.Errorf("%d files: %d for tables, %d for clients", n, tables, clients)
		}
	}
}
