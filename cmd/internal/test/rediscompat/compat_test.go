package rediscompat

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/fidelity"
)

var rewrite = flag.Bool("rewrite", false, "TestCommandReference: regenerate its pages in docs/reference")

const referenceDir = "../../../../docs/reference/"

// maxReferenceBytes keeps each page short enough to read.
const maxReferenceBytes = 32_000

// scriptsOf is the directory of the scripts that run against both a redis-server and dynaring.
const scriptsOf = "../../../../resp/testdata/redis"

// testedElsewhere maps the commands that no script can send to the tests that send them.
var testedElsewhere = map[string]string{
	"command":         "TestTableLikeRedis, a command at a time",
	"sync":            "TestSync",
	"waitaof":         "TestWaitAOF: Redis has it since 7.2",
	"client|no-touch": "TestTranscripts: Redis has it since 7.2",
	"client|setinfo":  "TestTranscripts: Redis has it since 7.2",
}

// unsupportedCommands are the commands of Redis that a node does not know, each with the reason. There may be no others.
var unsupportedCommands = map[string]string{
	"failover":   "Every node takes writes, so there is no master to replace.",
	"psync":      "No node has a log of all writes for a replica to follow.",
	"pfdebug":    "It serves only Redis's own tests.",
	"pfselftest": "It serves only Redis's own tests.",
}

// TestCommandReference generates docs/reference/commands.md and docs/reference/differences.md from the
// command table and the scripts, and compares them with the files. With -rewrite it replaces the files.
func TestCommandReference(t *testing.T) {
	scripts, err := fidelity.Load(scriptsOf)
	if err != nil {
		t.Fatal(err)
	}
	n, _ := runServing(t)
	for name, page := range map[string][]byte{
		"commands.md":    commandsPage(n.RESP()),
		"differences.md": differencesPage(t, n.RESP(), scripts),
	} {
		if len(page) > maxReferenceBytes {
			t.Errorf("%s has %d bytes, more than %d", name, len(page), maxReferenceBytes)
		}
		if *rewrite {
			if err := os.WriteFile(referenceDir+name, page, 0o644); err != nil {
				t.Fatal(err)
			}
		} else if now, err := os.ReadFile(referenceDir + name); err != nil || !bytes.Equal(now, page) {
			t.Errorf("docs/reference/%s is out of date (%v): run go test ./cmd/internal/test/rediscompat -run TestCommandReference -rewrite", name, err)
		}
	}
}

// TestKnowsEveryRedisCommand: a node knows every command of a real redis-server, but unsupportedCommands.
func TestKnowsEveryRedisCommand(t *testing.T) {
	n, _ := runServing(t)
	ours, theirs := n.RESP().Commands(), ask(t, startRedis(t), "COMMAND LIST")
	if len(theirs.List()) == 0 {
		t.Fatal("Redis lists no commands")
	}
	for _, reply := range theirs.List() {
		name := string(reply.Bytes())
		known := slices.ContainsFunc(ours, func(c dispatch.Known) bool { return c.Name == name })
		if why := unsupportedCommands[name]; known == (why != "") {
			t.Errorf("%s: known: %v, why not: %q", name, known, why)
		}
	}
}

// TestScriptsSendEveryCommand: scripts send every command, because a command that no script
// sends is never compared with Redis.
func TestScriptsSendEveryCommand(t *testing.T) {
	scripts, err := fidelity.Load(scriptsOf)
	if err != nil {
		t.Fatal(err)
	}
	n, _ := runServing(t)
	sent := map[string]bool{}
	for i := range scripts {
		for _, step := range scripts[i].Steps {
			if step.Args != nil {
				if c := n.RESP().Find(step.Args); c != nil {
					sent[c.Name] = true
				}
			}
		}
	}
	for _, c := range n.RESP().Commands() {
		if _, other := testedElsewhere[c.Name]; other == sent[c.Name] && c.Since != spec.Own {
			t.Errorf("%s: sent by a script: %v, by another test: %v", c.Name, sent[c.Name], other)
		}
	}
}

const commandsIntro = `# Commands

dynaring announces Redis %s, and has all of its commands but [a few](differences.md#missing). It has no JSON, search,
vectors or time series. A command behaves as in Redis unless [Differences from Redis](differences.md) says otherwise,
as it does of KEYS and SCAN. A multi-key command is atomic across hash slots,
[within limits](../guide/transactions.md#limits); see also [all limits](limits.md).

Commands marked ‡ come from Redis 8 or Valkey 9. So do these options: IFEQ and its relatives in SET, DIFF and its
relatives in BITOP, IDMP in XADD, CLAIM in XREADGROUP, and KEEPREF, DELREF and ACKED in the commands on streams.
Commands marked † are dynaring's own, and so is SIBLINGS in SCAN: see [Sibling commands](sibling-commands.md).

COMMAND DOCS shows the summary and the arguments of every command, and each command with subcommands has HELP. This page is generated
from the command table: do not edit it.

|[Cost](../guide/types.md#command-cost)|Meaning|
|-|-|
`

// commandsPage lists every command with its cost, and describes those that a user of Redis does not know.
func commandsPage(server *resp.Server) []byte {
	var page bytes.Buffer
	fmt.Fprintf(&page, commandsIntro, dispatch.RedisVersion)
	for _, c := range spec.Costs() {
		fmt.Fprintf(&page, "|%s|%s|\n", c, c.Meaning())
	}
	groups := commandGroups(server)
	var own []*spec.Info
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		fmt.Fprintf(&page, "\n## %s\n\n|Commands|Cost|\n|-|-|\n", group)
		writeRows(&page, groups[group], func(c *spec.Info) string {
			cost := strings.TrimSuffix(c.Cost.String()+"; "+c.CostNote, "; ")
			if c.Differs != "" {
				cost += fmt.Sprintf(" ([differs](differences.md#%s))", group)
			}
			return cost
		})
		own = append(own, slices.DeleteFunc(groups[group], func(c *spec.Info) bool { return c.Since != spec.Own })...)
	}
	page.WriteString("\n## Commands that Redis lacks\n\n|Command|Summary|\n|-|-|\n")
	writeRows(&page, own, func(c *spec.Info) string { return c.Summary })
	return page.Bytes()
}

const differencesIntro = `# Differences from Redis

[Commands](commands.md) give the replies and errors of Redis, byte for byte, except as this page says. A test compares
them with those of a redis-server, in RESP2 and RESP3. These differences hold throughout:

- KEYS, SCAN and DBSIZE are not isolated from concurrent writes. They [cover](../guide/connect.md#modes-and-ports) all keys, but at a cluster port only one master's slots.
- The fields of a hash and the members of a set come in another order.
- Where Redis has changed a reply since 7.0, dynaring answers as 7.0 does, but adds the fields that newer releases have added.

[Guarantees](../guide/guarantees.md) describes what differs when nodes fail or writes are concurrent. This page is
generated from the command table and the tests: do not edit it.

## Missing

These commands of Redis get the error for an unknown command.

|Command|Why it is missing|
|-|-|
`

// differencesPage lists the missing commands, the commands that differ, and the single replies that do.
func differencesPage(t *testing.T, server *resp.Server, scripts []fidelity.Script) []byte {
	var page bytes.Buffer
	page.WriteString(differencesIntro)
	for _, name := range slices.Sorted(maps.Keys(unsupportedCommands)) {
		fmt.Fprintf(&page, "|%s|%s|\n", strings.ToUpper(name), unsupportedCommands[name])
	}
	page.WriteString("\n## Commands that differ\n")
	groups := commandGroups(server)
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		if differing := slices.DeleteFunc(groups[group], func(c *spec.Info) bool { return c.Differs == "" }); len(differing) > 0 {
			fmt.Fprintf(&page, "\n### %s\n\n|Command|Difference|\n|-|-|\n", group)
			writeRows(&page, differing, func(c *spec.Info) string { return c.Differs })
		}
	}
	page.WriteString("\n## Replies that differ\n\n|Case|Difference|\n|-|-|\n")
	for _, reason := range differingReplies(server, scripts) {
		name, difference, named := strings.Cut(reason, ": ")
		if !named {
			t.Errorf("a script's reason %q names no case for the manual: write it as \"case: what differs\"", reason)
		}
		fmt.Fprintf(&page, "|%s|%s|\n", name, difference)
	}
	return page.Bytes()
}

// commandGroups returns the commands that the manual lists, by group and in the order of their titles.
func commandGroups(server *resp.Server) map[string][]*spec.Info {
	groups := map[string][]*spec.Info{}
	for _, c := range server.Commands() {
		isBare := c.HasSubcommands && c.Cost == 0
		if !isBare && !strings.HasSuffix(c.Name, "|help") {
			groups[c.Group] = append(groups[c.Group], c.Info)
		}
	}
	for _, commands := range groups {
		slices.SortFunc(commands, func(a, b *spec.Info) int { return strings.Compare(a.Title(), b.Title()) })
	}
	return groups
}

// writeRows writes a table's row for each command. Commands with the same description share a row.
func writeRows(page *bytes.Buffer, commands []*spec.Info, describe func(*spec.Info) string) {
	var descriptions []string
	titles := map[string][]string{}
	for _, c := range commands {
		description := describe(c)
		if titles[description] == nil {
			descriptions = append(descriptions, description)
		}
		titles[description] = append(titles[description], referenceTitle(c))
	}
	for _, d := range descriptions {
		fmt.Fprintf(page, "|%s|%s|\n", strings.Join(titles[d], ", "), d)
	}
}

// referenceTitle returns a command's name with the marks that commandsIntro explains.
func referenceTitle(c *spec.Info) string {
	switch {
	case c.Since == spec.Own:
		return c.Title() + " †"
	case c.Since >= "8":
		return c.Title() + " ‡"
	}
	return c.Title()
}

// differingReplies returns the reasons for which the scripts accept a reply that differs from Redis's.
// It leaves out the commands whose row describes a difference.
func differingReplies(server *resp.Server, scripts []fidelity.Script) (reasons []string) {
	for i := range scripts {
		var command *spec.Info
		for _, step := range scripts[i].Steps {
			if step.Args != nil { // else the step only reads a reply
				command = server.Find(step.Args)
			}
			if step.Differs != "" && (command == nil || command.Differs == "") && !slices.Contains(reasons, step.Differs) {
				reasons = append(reasons, step.Differs)
			}
		}
	}
	return reasons
}
