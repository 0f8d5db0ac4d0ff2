package operations

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// changesPerPage is how many changes of the members a page lists.
const changesPerPage = 200

// historyPage is the data of history.html.
type historyPage struct {
	Changes []change // the latest first
	Older   int      // the parameter before of the next page; 0: there is none
	IsFirst bool
}

// change is an event of the ring's history, in an operator's words.
type change struct {
	ID           string
	Time         *moment
	Node         string
	What, Detail string
	Tone         string // ok, warn, bad, or none
	// Moved is how long data went on moving after the change, until the next one; 0: none did.
	Moved time.Duration
}

func loadHistory(r *frame.Request) (any, error) {
	reply, err := r.Do("DCLUSTER", "HISTORY")
	if err != nil {
		return nil, err
	}
	events, err := report.ParseRecords(reply)
	if err != nil {
		return nil, err
	}
	all := changesOf(events, time.Now())
	end, err := strconv.Atoi(cmp.Or(r.Query.Get("before"), strconv.Itoa(len(all))))
	if err != nil || end < 0 || end > len(all) {
		return nil, frame.BadRequest("The history has no such page.")
	}
	p := historyPage{Older: max(end-changesPerPage, 0), IsFirst: end == len(all)}
	p.Changes = all[p.Older:end]
	slices.Reverse(p.Changes)
	return p, nil
}

// changesOf describes the events of DCLUSTER HISTORY, the oldest first. The many events by which
// slots are handed over only count towards the change before them.
func changesOf(events []report.Record, now time.Time) (changes []change) {
	n := narrator{members: map[string]bool{}, successors: map[string]string{}, sites: map[string]string{}}
	for _, e := range events {
		at := momentAt(e.Number("time"), now)
		c, isChange := n.describeEvent(e)
		switch {
		case isChange:
			c.ID, c.Time, c.Node = e.Text("id"), at, e.Text("name")
			changes = append(changes, c)
		case len(changes) > 0 && at != nil && e.Text("detail") != "back" && e.Text("kind") != "progress":
			if last := &changes[len(changes)-1]; last.Time != nil {
				last.Moved = at.Sub(last.Time.Time)
			}
		}
	}
	return changes
}

// narrator remembers what it takes to tell apart events of one kind.
type narrator struct {
	members    map[string]bool
	successors map[string]string // by the node that is to be replaced
	sites      map[string]string // by the member that has named one as it joined; under "", that of the others
}

// describeEvent returns what an event means. ok is false if it only moves slots.
func (n narrator) describeEvent(e report.Record) (_ change, ok bool) {
	name, detail := e.Text("name"), e.Text("detail")
	switch e.Text("kind") {
	case "found":
		return change{What: "cluster founded", Detail: describeSettings(detail)}, true
	case "join":
		return n.describeJoin(name, detail), true
	case "leave":
		return change{What: "asked to leave", Tone: "warn", Detail: "It hands its slots to the other members."}, true
	case "stay":
		return change{What: "leave cancelled", Detail: "It takes back the slots that it has handed over."}, true
	case "remove":
		return n.describeRemoval(name, e.Text("issuer")), true
	case "replace":
		successor := strings.TrimPrefix(detail, "by=")
		if successor == name {
			delete(n.successors, name)
			return change{What: "replacement cancelled"}, true
		}
		n.successors[name] = successor
		return change{What: "to be replaced", Tone: "warn", Detail: successor + " takes its slots when it joins."}, true
	case "set":
		return change{What: "weight or zone set", Detail: describeSettings(detail)}, true
	}
	return n.describeSiteEvent(e.Text("kind"), name, detail)
}

// describeSiteEvent is describeEvent for the events about sites.
func (n narrator) describeSiteEvent(kind, site, detail string) (_ change, ok bool) {
	words := append(strings.Fields(detail), "")
	_, value, _ := strings.Cut(words[0], "=")
	forced, held := slices.Contains(words, "force"), slices.Contains(words, "held")
	switch {
	case kind == "name-site":
		n.sites[""] = site
		return change{What: "site named"}, true
	case kind == "add-site":
		return change{What: "site added", Tone: "ok", Detail: "It loads once " + value + " of its nodes have joined."}, true
	case kind == "remove-site":
		maps.DeleteFunc(n.members, func(name string, _ bool) bool { return cmp.Or(n.sites[name], n.sites[""]) == site })
		if forced {
			return change{What: "site removed by force", Tone: "bad", Detail: "The writes that had not left it are given up."}, true
		}
		return change{What: "site asked to leave", Tone: "warn"}, true
	case kind == "home" && site == "":
		return change{What: "home taken away", Detail: "Every site writes databases " + value + "."}, true
	case kind == "home" && forced:
		return change{What: "home taken by force", Tone: "bad", Detail: "Of databases " + value + "."}, true
	case kind == "home":
		return change{What: "becomes a home", Detail: "Of databases " + value + "."}, true
	case kind == "suspend" && held:
		return change{What: "suspended by an operator", Tone: "warn", Detail: "Going on without the other sites: " + value + "."}, true
	case kind == "suspend":
		return change{What: "suspended after a silence", Tone: "warn", Detail: "Going on without the other sites: " + value + "."}, true
	case kind == "resume":
		return change{What: "suspension ended", Tone: "ok"}, true
	case kind == "complete":
		return change{What: cmp.Or(completions[value], "site has loaded"), Tone: "ok"}, true
	}
	return change{}, false
}

// completions name the end of a change of sites by the kind of event that began it.
var completions = map[string]string{"remove-site": "site has left", "home": "home has moved"}

func (n narrator) describeJoin(name, detail string) change {
	if n.members[name] {
		return change{What: "joined again", Tone: "warn", Detail: "It came back without its data, which the other replicas send it."}
	}
	_, site, _ := strings.Cut(detail, " site=")
	n.sites[name], _, _ = strings.Cut(site, " ")
	n.members[name] = true
	c := change{What: "joined", Tone: "ok", Detail: describeSettings(detail)}
	for old, successor := range n.successors {
		if successor == name {
			c.Detail = "In place of " + old + ", " + c.Detail
		}
	}
	return c
}

func (n narrator) describeRemoval(name, issuer string) change {
	successor := n.successors[name]
	delete(n.members, name)
	delete(n.successors, name)
	switch {
	case n.members[successor]:
		return change{What: "replaced", Detail: successor + " has taken its place."}
	case issuer == name:
		return change{What: "left", Detail: "It has handed over all of its data."}
	}
	return change{What: "removed", Tone: "bad", Detail: "By a command at " + issuer + ". The other replicas make new copies of its slots."}
}

// describeSettings turns "actor=1f weight=2 zone=a" into "weight 2, zone a".
func describeSettings(detail string) string {
	detail, zone, _ := strings.Cut(detail, " zone=") // a zone comes last, and may have spaces
	var parts []string
	for setting := range strings.FieldsSeq(detail) {
		if name, value, _ := strings.Cut(setting, "="); name != "actor" {
			parts = append(parts, name+" "+value)
		}
	}
	if zone != "" {
		parts = append(parts, "zone "+zone)
	}
	return strings.Join(parts, ", ")
}
