package keys

import (
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
)

// finding is a sentence about the state of a key, and what follows from it.
type finding struct {
	Tone         string // ok, warn or bad
	Fact, Advice string
}

var noOwnerAnswers = finding{"bad", "No replica of this key answers.", "What they hold is unknown, so the key may exist."}

// findDoubt says why a key that no node has shown may exist all the same; nil: all its owners have answered.
func findDoubt(p *keyPage) *finding {
	switch byCopy, owners := p.ownersByCopy(); len(byCopy["unknown"]) {
	case 0:
		return nil
	case owners:
		return &noOwnerAnswers
	default:
		return &finding{"warn", "No answer from " + listNames(byCopy["unknown"]) + ".", "The other nodes do not have this key, but it may exist."}
	}
}

// findingsOf says whether the replicas of a key agree, and whether it has siblings or hints.
func findingsOf(p *keyPage) (found []finding) {
	byCopy, owners := p.ownersByCopy()
	if p.Type == typeNone && len(p.Versions) > 0 {
		found = append(found, finding{"", "This key was deleted, or has expired.", "Its tombstone stays until all replicas have it."})
	}
	silent, behind := byCopy["unknown"], byCopy["behind"]
	if len(p.Versions)+len(p.Increments) > 0 {
		behind = append(behind, byCopy["none"]...)
	}
	switch {
	case len(silent) == owners:
		found = append(found, noOwnerAnswers)
	case len(silent) > 0:
		found = append(found, finding{"warn", "No answer from " + listNames(silent) + ".", "This page shows what the other nodes hold."})
	case len(p.Versions)+len(p.Increments) == 0:
		found = append(found, finding{"", "This key does not exist.", "A write would store it on these nodes."})
	case len(behind) == 0 && owners > 1:
		found = append(found, finding{"ok", fmt.Sprintf("All %d replicas agree.", owners), ""})
	}
	if len(behind) > 0 {
		found = append(found, finding{
			"warn", "Some writes have not reached " + listNames(behind) + ".",
			"They are on their way, or hinted handoff, read repair or anti-entropy will deliver them.",
		})
	}
	return append(append(found, findSiblings(p)...), findHints(p)...)
}

func findSiblings(p *keyPage) []finding {
	concurrent := 0
	for _, v := range p.Versions {
		if v.State != "superseded" {
			concurrent++
		}
	}
	switch {
	case concurrent < 2:
		return nil
	case p.Type != typeString && p.Type != typeNone:
		return []finding{{"", fmt.Sprintf("%d writes were concurrent.", concurrent), "Their elements are merged, and an addition wins over a removal."}}
	}
	return []finding{{
		"warn", fmt.Sprintf("This key has %d siblings: no writer has seen the others.", concurrent),
		"GET takes the latest. To resolve them, read all values and their context c with DGET key, " +
			"then write the merged value with DPUT key value CONTEXT c.",
	}}
}

func findHints(p *keyPage) (found []finding) {
	for _, r := range p.Replicas {
		if r.HasHints {
			owners := "an owner"
			if len(r.HintsFor) > 0 {
				owners = listNames(r.HintsFor)
			}
			found = append(found, finding{"warn", r.Name + " keeps a hint for " + owners + ".", "It is handed off when that node is back."})
		}
	}
	return found
}

func listNames(names []string) string { return frame.Text(strings.Join(names, ", ")) }
