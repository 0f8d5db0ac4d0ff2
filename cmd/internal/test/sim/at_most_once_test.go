package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/testenv"
)

// countedForm is a kind of request whose effects can be counted afterwards. In its commands, # is the request's number,
// <a> and <b> are two hash tags, and _ is a space within an argument.
type countedForm struct {
	commands string
	counts   string // each tells how often the request has changed one key
}

var countedForms = []countedForm{
	{"RPUSH <a>list #", "LPOS <a>list # COUNT 0"},
	{"HINCRBY <a>x # 1", "HGET <a>x #"},
	{"MSET <a>x# 1 <a>y# 1", "GET <a>x#; GET <a>y#"},
	{"MULTI; HINCRBY <a>x # 1; RPUSH <a>list #; EXEC", "HGET <a>x #; LPOS <a>list # COUNT 0"},
	{"MULTI; HINCRBY <a>x # 1; HINCRBY <b>y # 1; EXEC", "HGET <a>x #; HGET <b>y #"},
	{"EVAL return_redis.call('HINCRBY',KEYS[1],ARGV[1],1) 1 <a>x #", "HGET <a>x #"},
	{"EVAL redis.call('HINCRBY',KEYS[1],ARGV[1],1)_return_redis.call('RPUSH',KEYS[2],ARGV[1]) 2 <a>x <a>list #", "HGET <a>x #; LPOS <a>list # COUNT 0"},
}

// countedRequest is one request of a countedForm.
type countedRequest struct {
	attempt
	commands, counts [][]string
}

const (
	// overlapLength is the time in which further faults begin.
	overlapLength = 5 * time.Second
	// countedBurst is how many pipelines meet each step of the faults, and countedSteady how many are sent at any time.
	countedBurst, countedSteady = 6, 60
	// leastAcknowledged is the floor of a run's acknowledged requests.
	leastAcknowledged = 20
)

// While a leader fails, other nodes restart, the network is partitioned and owners change. Once the cluster has settled,
// each request has taken effect as a whole or not at all, and at most once: an acknowledged one once, and a refused one
// never (invariant: no lost writes) (invariant: atomic commit). No disk is lost.
func TestNoRequestRunsTwiceBesideAnyFaults(t *testing.T) {
	seeds := []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}
	if !testenv.IsLong() {
		seeds = seeds[:4]
	}
	for _, seed := range chosenSeeds(seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 31))
			row := exclusionRow{5 - 2*int(seed%2), []string{"calm", "join", "leave"}[seed%3], exclusionFaults[1+rng.IntN(len(exclusionFaults)-1)]}
			nodes := row.nodes
			if row.change == "leave" {
				nodes++
			}
			underExclusiveLoad(t, nodes, drawFastPaths(seed), rng, func(l *exclusiveLoad) {
				steps := planOverlappingFaults(l, row, rng)
				requests := sendCounted(l, steps, rng)
				t.Logf("%v; %s leads most keys; steps since %s:\n%s", row, l.victim, l.began.Format(time.StampMilli), lines(steps))
				if row.change == "leave" {
					l.awaitRemoved(l.t, l.bystander, func() { time.Sleep(readyPoll) })
				}
				succeed(l.t, l.AwaitSettled())
				checkCounted(l, requests)
			})
		})
	}
}

// planOverlappingFaults adds random faults to those of a row, and a crash of another node just after the victim's fault has begun.
func planOverlappingFaults(l *exclusiveLoad, row exclusionRow, rng *rand.Rand) []Step {
	switch row.change {
	case "join":
		l.add(joiningNode)
	case "leave":
		l.nodes = allBut(l.nodes, l.bystander)
	}
	others := allBut(l.nodes, l.victim)
	crashing, crashes := others[rng.IntN(len(others))], memnet.Between(rng, 0, []time.Duration{burstLead, time.Second}[rng.IntN(2)])
	pace := Pace{MinGap: 10 * time.Millisecond, MaxGap: time.Second, MinFault: 50 * time.Millisecond, MaxFault: lastingFault}
	further := append(without(without(Plan(rng, l.nodes, []string{"clients"}, overlapLength, pace, Chaos{Held: true}), l.victim), crashing),
		Step{At: crashes, Fault: "crash " + crashing + " stays=50"},
		Step{At: crashes + memnet.Between(rng, time.Millisecond, time.Second), Fault: "start " + crashing})
	for i := range further {
		further[i].At += faultBegins
	}
	return inOrder(slices.Concat(row.planChange(l, rng), row.fault.plan(l, rng), further))
}

// sendCounted runs some steps amid pipelines of one to three requests. No pipeline waits for an earlier one.
func sendCounted(l *exclusiveLoad, steps []Step, rng *rand.Rand) (all []*countedRequest) {
	tags := append(l.tagsOwnedBy(3, l.victim, l.successor, l.bystander), l.tagsOwnedBy(1, l.bystander)...)
	var starts []time.Duration
	for range countedSteady {
		starts = append(starts, memnet.Between(rng, 0, faultBegins+overlapLength))
	}
	for _, s := range steps {
		for range countedBurst {
			starts = append(starts, s.At+memnet.Between(rng, -burstLead/2, burstLead/4))
		}
	}
	l.began = time.Now()
	for _, at := range starts {
		node, first := l.nodes[rng.IntN(len(l.nodes))], len(all)
		for range max(1, rng.IntN(4)) {
			form, order := countedForms[rng.IntN(len(countedForms))], rng.Perm(len(tags))
			words := strings.NewReplacer("#", strconv.Itoa(len(all)), "<a>", tags[order[0]], "<b>", tags[order[1]], "_", " ")
			all = append(all, &countedRequest{attempt{node: node}, expandCommands(form.commands, words), expandCommands(form.counts, words)})
		}
		pipeline := all[first:]
		l.running.Go(func() {
			time.Sleep(at)
			sendCountedPipeline(l, pipeline)
		})
	}
	l.runSteps(steps)
	l.running.Wait()
	return all
}

func expandCommands(text string, words *strings.Replacer) (commands [][]string) {
	for command := range strings.SplitSeq(text, ";") {
		args := strings.Fields(command)
		for i := range args {
			args[i] = words.Replace(args[i])
		}
		commands = append(commands, args)
	}
	return commands
}

func sendCountedPipeline(l *exclusiveLoad, pipeline []*countedRequest) {
	client, began := l.newClient(pipeline[0].node), l.now()
	defer client.Close()
	var commands [][]string
	for _, r := range pipeline {
		commands = append(commands, r.commands...)
	}
	replies, err := client.Pipeline(commands...)
	for _, r := range pipeline {
		r.began, r.ended, r.err = began, l.now(), err
		if err == nil {
			_, r.err = lastReply(replies[:len(r.commands)], nil)
			replies = replies[len(r.commands):]
		}
	}
}

func checkCounted(l *exclusiveLoad, requests []*countedRequest) {
	client, v, outcomes := l.newClient(l.victim), violations{}, map[Outcome]int{}
	defer client.Close()
	for _, r := range requests {
		replies, err := client.Pipeline(r.counts...)
		_, err = lastReply(replies, err)
		succeed(l.t, err)
		var counts []int
		for _, reply := range replies {
			counts = append(counts, countIn(reply))
		}
		result := outcome(r, r.err)
		outcomes[result]++
		if kind := judgeCounts(result, slices.Min(counts), slices.Max(counts)); kind != "" {
			v.add(kind, "%v %v (error: %v) has changed its keys %v times", r.commands, r.attempt, r.err, counts)
		}
	}
	if outcomes[Acked] < leastAcknowledged {
		v.add("unjudged", "only %d requests were acknowledged", outcomes[Acked])
	}
	l.t.Logf("%d requests were acknowledged, %d refused and %d uncertain", outcomes[Acked], outcomes[Failed], outcomes[Uncertain])
	for _, kind := range sortedKeys(v) {
		l.t.Errorf("%s, %d times:\n%s", kind, len(v[kind]), strings.Join(v[kind][:min(len(v[kind]), 2*maxAlike)], "\n"))
	}
}

// countIn returns the length of a list, or the number in a text, or 0 for nil.
func countIn(reply any) int {
	if positions, ok := reply.([]any); ok {
		return len(positions)
	}
	n, _ := strconv.Atoi(fmt.Sprint(reply))
	return n
}

// judgeCounts returns the kind of a violation, or "".
func judgeCounts(result Outcome, least, most int) string {
	switch {
	case most > 1:
		return "twice"
	case least != most:
		return "torn"
	case result == Acked && most == 0:
		return "lost"
	case result == Failed && most == 1:
		return "refused"
	}
	return ""
}

// tagsOwnedBy returns n hash tags whose first owners are given.
func (s *siteRun) tagsOwnedBy(n int, first ...string) (tags []string) {
	for i := 0; len(tags) < n; i++ {
		tag := fmt.Sprintf("{t%d}", i)
		if owners, _ := s.ownersAndFallbacks(tag); slices.Equal(owners[:len(first)], first) {
			tags = append(tags, tag)
		}
	}
	return tags
}
