package commitpoint

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// TestTranscripts replays the files in testdata/transcripts. A leads, B, C and D are members, and a write has the name of its
// request. Nothing happens by itself: the transcript is the driver. A block has some of these commands, one on each line:
//
//	request x [epoch=1] [names=BC] [origin=C] [at=5s]   names a request, at some time after the start
//	begin x, seal x, end x [missed], reset x           are the leader's steps with a write
//	copy x slots=(0,1) [linked] [bytes=100]            adds a copy, whose receipt has its number and some padding
//	write x [slots=…] [epoch=1] …                       is request, begin, copy and seal
//	send 1 to=B [fresh] [from=E]                       delivers a copy, as it was made or refreshed, or in another leader's name
//	admit 1                                            tells the leader of an admission
//	close epoch=1, revoke at=A epoch=1                   have the leader end an epoch, or a node revoke one of A's
//	progress to=B, lose at=B, tails at=B               tell a member of A's progress or loss, and show its oldest copies
//	spread at=B [fails]                                ends the spreading of all copies that are due
//	expire at=B now=10s                                frees old receipts
//	settle x, ask B, give-up B                         begin a settlement, and add a node's finding or none
//	find x at=B                                        shows a member's finding alone
//	restart B                                          replaces a node's process
func TestTranscripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/transcripts", func(t *testing.T, path string) {
		s := &transcript{starts: map[string]uint64{}, members: map[string]*transcriptMember{}, writes: map[string]*namedWrite{}}
		for _, node := range []string{"A", "B", "C", "D"} {
			s.start(node)
		}
		datadriven.RunTest(t, path, s.execute)
	})
}

// transcript is the state of one file.
type transcript struct {
	starts  map[string]uint64
	leader  *Leader
	stamps  []Stamp // of all copies, across A's restarts
	members map[string]*transcriptMember
	writes  map[string]*namedWrite

	settled    *namedWrite
	settlement *Settlement
	out        strings.Builder
}

type transcriptMember struct {
	*Member
	revoked   leadership.Epoch // of A
	spreading []Copy
	records   map[wire.TxnID]int
}

type namedWrite struct {
	Write
	request Request
	named   []string
}

// command is one line of a block.
type command struct {
	t *testing.T
	datadriven.TestData
}

func (c command) subject() string { return c.CmdArgs[0].Key }

func (c command) text(key, otherwise string) string {
	c.MaybeScanArgs(c.t, key, &otherwise)
	return otherwise
}

func (c command) number(key string, otherwise int) int {
	c.MaybeScanArgs(c.t, key, &otherwise)
	return otherwise
}

func (c command) epoch() leadership.Epoch { return leadership.Epoch(c.number("epoch", 1)) }

func (c command) time(key string) hlc.Timestamp {
	since, err := time.ParseDuration(c.text(key, "0s"))
	if err != nil {
		c.t.Fatal(err)
	}
	return hlc.TimestampAt((time.Hour + since).Milliseconds())
}

func (s *transcript) say(format string, args ...any) { fmt.Fprintf(&s.out, format+"\n", args...) }

func (s *transcript) execute(t *testing.T, d *datadriven.TestData) string {
	s.out.Reset()
	s.dispatch(command{t, *d})
	for line := range strings.Lines(d.Input) {
		name, args, err := datadriven.ParseLine(strings.TrimSpace(line))
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		s.dispatch(command{t, datadriven.TestData{Pos: d.Pos, Cmd: name, CmdArgs: args}})
	}
	return s.out.String()
}

func (s *transcript) dispatch(c command) {
	switch c.Cmd {
	case "request":
		s.nameRequest(c)
	case "begin":
		s.begin(c)
	case "copy":
		s.addCopy(c)
	case "seal":
		s.seal(c)
	case "write":
		if s.nameRequest(c); s.begin(c) {
			s.addCopy(c)
			s.seal(c)
		}
	case "end":
		if w := &s.writes[c.subject()].Write; s.leader.End(w, !c.HasArg("missed")) {
			s.sayDecided(w)
		}
		s.say("A has ended %s: %s", c.subject(), describeProgress(s.leader.Progress()))
	case "reset":
		w := s.writes[c.subject()]
		w.Reset()
		w.Epoch = w.request.Epoch
	case "admit":
		if w := s.leader.Admit(Seq(s.numberOf(c))); w != nil {
			s.sayDecided(w)
		} else {
			s.say("the admission of copy %s decides nothing", c.subject())
		}
	case "close":
		s.say("A's writes up to epoch %d are decided: %t", c.epoch(), s.leader.Close(c.epoch()))
	case "revoke":
		s.revoke(c.text("at", ""), c.epoch())
	case "restart":
		s.start(c.subject())
	default:
		s.dispatchToMember(c)
	}
	s.takeMembersWork()
}

func (s *transcript) dispatchToMember(c command) {
	node := cmp.Or(c.text("at", ""), c.text("to", ""))
	switch m := s.members[node]; c.Cmd {
	case "send":
		s.send(c, node)
	case "progress":
		m.Advance("A", s.leader.Progress())
	case "lose":
		m.Lose("A")
	case "tails":
		s.say("the oldest copies at %s: %v", node, strings.TrimPrefix(fmt.Sprint(m.Oldest()), "map"))
	case "spread":
		s.spread(node, !c.HasArg("fails"))
	case "expire":
		m.ExpireReceipts(c.time("now"))
	case "find":
		s.say("%s finds %s", node, describeFinding(m.Find("A", &s.writes[c.subject()].request)))
	case "settle":
		s.settled = s.writes[c.subject()]
		s.settlement = NewSettlement(s.settled.named)
	case "ask":
		s.revoke(c.subject(), s.settled.request.Epoch)
		s.takeMembersWork()
		s.spread(c.subject(), true)
		s.addFinding(c.subject(), s.members[c.subject()].Find("A", &s.settled.request))
	case "give-up":
		s.addFinding(c.subject(), Finding{})
	default:
		c.Fatalf(c.t, "unknown command %q", c.Cmd)
	}
}

func (s *transcript) processOf(node string) Process { return ProcessOf(node, s.starts[node]) }

func (s *transcript) start(node string) {
	if s.starts[node]++; node == "A" {
		s.leader = NewLeader(s.processOf(node))
	} else {
		s.members[node] = &transcriptMember{Member: NewMember(s.processOf(node)), records: map[wire.TxnID]int{}}
	}
}

func (s *transcript) numberOf(c command) int {
	n, err := strconv.Atoi(c.subject())
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

func (s *transcript) nameRequest(c command) {
	w := &namedWrite{Write: Write{Epoch: c.epoch(), Caller: c.subject()}, named: strings.Split(c.text("names", "BC"), "")}
	nonce := uint64(c.number("nonce", len(s.writes)))
	w.request = Request{ID: RequestID{c.text("origin", "C"), c.time("at"), nonce}, Epoch: c.epoch()}
	for _, node := range w.named {
		w.request.Processes = w.request.Processes.With(s.processOf(node))
	}
	s.writes[c.subject()] = w
}

func (s *transcript) begin(c command) bool {
	ok := s.leader.Begin(&s.writes[c.subject()].Write)
	if !ok {
		s.say("A refuses %s", c.subject())
	}
	return ok
}

func (s *transcript) addCopy(c command) {
	w, numbers, slots := s.writes[c.subject()], []int{0}, []uint16(nil)
	c.MaybeScanArgs(c.t, "slots", &numbers)
	for _, slot := range numbers {
		slots = append(slots, uint16(slot))
	}
	stamp := Stamp{IsLinked: c.HasArg("linked"), Processes: w.request.Processes, After: []Seq{99}} // as in a reused stamp
	outcome := append([]byte{byte(len(s.stamps) + 1)}, make([]byte, c.number("bytes", 0))...)
	stamp.Receipts = stamp.Receipts.With(w.request.ID, outcome)
	s.leader.AddCopy(&w.Write, slots, &stamp)
	s.stamps = append(s.stamps, stamp)
	s.say("%s has copy %d%s", c.subject(), len(s.stamps), describeAfter(stamp.After))
}

func (s *transcript) seal(c command) {
	if w := &s.writes[c.subject()].Write; s.leader.Seal(w) {
		s.sayDecided(w)
	}
}

func (s *transcript) sayDecided(w *Write) { s.say("%s is %v", w.Caller, w.State()) }

func (s *transcript) revoke(node string, epoch leadership.Epoch) {
	if node == "A" {
		for _, w := range s.leader.Revoke(epoch) {
			s.sayDecided(w)
		}
		return
	}
	m := s.members[node]
	m.revoked = max(m.revoked, epoch)
	m.Revoke(func(leader string) leadership.Epoch { return map[string]leadership.Epoch{"A": m.revoked}[leader] })
}

func (s *transcript) send(c command, node string) {
	n, m := s.numberOf(c), s.members[node]
	stamp, _ := DecodeStamp(s.stamps[n-1].Append(nil))
	if c.HasArg("fresh") {
		s.leader.Refresh(&stamp)
	}
	in := Copy{Leader: c.text("from", "A"), Request: binary.LittleEndian.AppendUint16(wire.AppendStamp(nil, stamp.Append), uint16(n))}
	if stamp.IsLinked {
		in.Record = stamp.RecordID(0)
		m.records[in.Record] = n
	}
	s.say("%s gets copy %d%s: %v", node, n, describeAfter(stamp.After), m.Receive(in, &stamp, m.revoked))
}

func (s *transcript) takeMembersWork() {
	for _, node := range slices.Sorted(maps.Keys(s.members)) {
		m := s.members[node]
		for _, c := range m.TakeToSpread() {
			s.say("  %s has to spread copy %d", node, indexOf(c))
			m.spreading = append(m.spreading, c)
		}
		for _, id := range m.TakeObsolete() {
			s.say("  %s deletes the record of copy %d", node, m.records[id])
		}
	}
}

func (s *transcript) spread(node string, hasQuorum bool) {
	m := s.members[node]
	for _, c := range m.spreading {
		m.Spread(c, hasQuorum)
	}
	m.spreading = nil
}

func (s *transcript) addFinding(node string, f Finding) {
	s.settlement.Add(node, f)
	s.say("%s finds %s", node, describeFinding(f))
	s.say("  together: %s; waiting for %v", describeFinding(s.settlement.Finding()), s.settlement.Waiting())
}

func describeAfter(after []Seq) string {
	if len(after) == 0 {
		return ""
	}
	return fmt.Sprint(", after ", after)
}

func describeProgress(p Progress) string { return fmt.Sprintf("done %d, missed %d", p.Done, p.Missed) }

func describeFinding(f Finding) string {
	text := "no receipt"
	if copies := slices.DeleteFunc(slices.Clone(f.Outcomes), func(b byte) bool { return b == 0 }); len(copies) > 0 {
		text = fmt.Sprint("the receipts of copies ", copies)
	}
	if f.IsComplete {
		return text + ", for certain"
	}
	return text + ", but there may be more"
}
