package report

import "strings"

// NoReplicasCure says what to do while min-replicas-to-write refuses writes.
const NoReplicasCure = "bring back the members that are down, add nodes, or lower the number. " +
	"To lift it for one start only, add --redis-config 'min-replicas-to-write 0'; " +
	"a CONFIG SET overrides that flag and every node's file, also after a restart"

// MissingSafeguard is a setting that some members lack, although another member has it.
type MissingSafeguard struct {
	What        string   `reply:"what"` // one or more settings, in words
	Members     []string `reply:"members"`
	NeedsAction bool     `reply:"needs-action"` // any client can get around it there; otherwise it may be meant so
}

func (s Status) addMissingSafeguards(out *Findings) {
	for _, m := range s.MissingSafeguards {
		if m.NeedsAction {
			out.do("a safeguard of other members is missing at %s", strings.Join(m.Members, ", ")).
				advise("%s. Clients get around it there, because every node serves all keys. Give all nodes the same lines, and restart one at a time", m.What)
		}
	}
}

func (s Status) safeguardNotes() (notes []string) {
	for _, m := range s.MissingSafeguards {
		if !m.NeedsAction {
			notes = append(notes, "other members have "+m.What+", but not "+strings.Join(m.Members, ", ")+": unless that is meant, give all nodes the same settings")
		}
	}
	if len(s.OldDumps) > 0 {
		notes = append(notes, "no node updates Redis's file "+strings.Join(s.OldDumps, ", ")+", so a job that copies it saves old data: "+
			"once the data have moved in, move the file away, or name it as save-to, which only SAVE and BGSAVE write")
	}
	return notes
}
