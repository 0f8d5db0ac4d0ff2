package sim

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// setBits sets one bit in each of the first pages of a bitmap, at some offset in the page.
func (s *siteRun) setBits(node, key string, pages, offset int) {
	s.t.Helper()
	var commands [][]string
	for page := range pages {
		commands = append(commands, []string{"SETBIT", key, fmt.Sprint(8192*page + offset), "1"})
	}
	replies, err := s.client(node).Pipeline(commands...)
	if succeed(s.t, errors.Join(err, firstError(replies))); strings.Contains(FormatReply(replies, nil), "1") {
		s.t.Fatalf("a bit of %s was set before", key)
	}
}

// awaitSameRows waits until all nodes store the same cells, in as many rows.
func (s *siteRun) awaitSameRows() {
	s.t.Helper()
	succeed(s.t, s.AwaitSettled())
	for began := time.Now(); ; time.Sleep(10 * time.Second) {
		states := map[string]bool{}
		for _, node := range s.Names() {
			stored, digest := s.storedAt(node)
			states[fmt.Sprint(stored[rowsStored], " rows with the digest ", digest)] = true
		}
		if len(states) == 1 {
			return
		}
		if time.Since(began) > awaitLimit {
			s.t.Fatalf("the nodes differ: %v", states)
		}
	}
}

// A node misses the division of strings into pages, later writes, and an expiry. Then another node loses its disk, and a
// fourth joins. Each of them reads all bits, of a strict key too (invariant: no lost writes).
func TestPagedBitmapsAreRepaired(t *testing.T) {
	const pages = 1200 // more than one message of a transfer has
	inSite(t, 3, nil, func(s *siteRun) {
		s.makeStrict()
		want := map[string]int{"stock:bits": 40, "divided": 21, "missed": pages + 40, "expired": 20}
		wantBits := func(nodes ...string) {
			s.t.Helper()
			for _, node := range nodes {
				for key, n := range want {
					if got := s.do(node, "BITCOUNT "+key); got != fmt.Sprint("(integer) ", n) {
						s.t.Errorf("%s counts %s bits of %s, want %d", node, got, key, n)
					}
				}
				if got := s.do(node, "SCAN 0 COUNT 100000 TYPE string MATCH m*"); got != "[0 [missed]]" {
					s.t.Errorf("SCAN at %s: %s", node, got)
				}
			}
		}
		s.want("eu1", "SETRANGE divided 50000 @", "(integer) 50001")
		s.setBits("eu1", "stock:bits", 20, 0)
		s.setBits("eu1", "expired", 40, 0)
		s.setBits("eu1", "missed", pages, 8191)
		s.want("eu1", "EXPIRE expired 5", "(integer) 1")
		succeed(s.t, s.AwaitSettled())

		s.mustFault(s.t, "crash eu3")
		time.Sleep(6 * time.Second)
		s.setBits("eu2", "stock:bits", 20, 1)
		s.setBits("eu2", "divided", 20, 1)
		s.setBits("eu2", "missed", 40, 1)
		s.want("eu2", "SETBIT expired 163840 0", "(integer) 0")
		s.setBits("eu2", "expired", 20, 0)
		s.want("eu1", "STRLEN expired", "(integer) 20481")
		s.mustFault(s.t, "start eu3")
		s.await("eu3", "EXISTS missed", "(integer) 1")
		wantBits(s.Names()...)
		s.awaitSameRows()

		s.mustFault(s.t, "stop eu1", "wipe eu1", "start eu1")
		s.await("eu1", "EXISTS missed", "(integer) 1")
		s.awaitSameRows()

		succeed(s.t, errors.Join(s.Start("eu4"), s.AwaitSettled(), s.Stop("eu2")))
		wantBits("eu1", "eu3", "eu4")
	})
}

// The hidden pages of a bitmap that has expired beside a failed node go, and those that were written since stay (invariant: steady cost).
func TestSweepOfPages(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.setBits("eu1", "k", 100, 0)
		s.want("eu1", "EXPIRE k 5", "(integer) 1")
		s.mustFault(s.t, "crash eu3")
		time.Sleep(6 * time.Second)
		s.want("eu1", "SETBIT k 163841 1", "(integer) 0")
		if stored, _ := s.storedAt("eu1"); stored[rowsStored] < 100 {
			s.t.Fatalf("only %d rows are hidden", stored[rowsStored])
		}
		s.mustFault(s.t, "start eu3")
		for range 18 { // a key that is never quiet cannot be collected whole
			time.Sleep(10 * time.Second)
			s.want("eu1", "SETBIT k 163841 1", "(integer) 1")
		}
		for _, node := range s.Names() {
			s.want(node, "BITCOUNT k", "(integer) 1")
			s.want(node, "STRLEN k", "(integer) 20481")
			if stored, _ := s.storedAt(node); stored[rowsStored] > 2 {
				s.t.Errorf("%s keeps %d rows", node, stored[rowsStored])
			}
		}
	})
}

// Two sites write while they are cut off. docs/guide/types.md has these rules.
func TestPagedBitmapsOfTwoSites(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		for _, key := range []string{"both", "deleted", "replaced"} {
			s.setBits("eu1", key, 30, 0)
			s.await("us1", "BITCOUNT "+key, "(integer) 30")
		}
		s.cut("us")
		s.setBits("eu1", "both", 30, 1)
		s.setBits("eu1", "short", 30, 1)
		s.want("eu1", "DEL deleted", "(integer) 1")
		s.want("eu1", "SET replaced value", "OK")
		time.Sleep(time.Second)
		for _, key := range []string{"both", "deleted", "replaced", "short"} {
			s.setBits("us1", key, 2, 2)
		}
		s.Net.Heal()
		for _, node := range s.Names() {
			s.await(node, "BITCOUNT both", "(integer) 62")
			s.await(node, "BITCOUNT short", "(integer) 32")
			s.await(node, "BITCOUNT deleted", "(integer) 4")
			s.await(node, "GET replaced", "value")
		}
	})
}
