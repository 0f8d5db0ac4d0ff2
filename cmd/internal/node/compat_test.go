package node

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/fidelity"
)

var rewrite = flag.Bool("rewrite", false, "TestCommandReference: regenerate docs/reference/commands.md")

const referencePage = "../../../docs/reference/commands.md"

// maxReferenceBytes keeps the page short enough to read.
const maxReferenceBytes = 32_000

// scriptsOf is the directory of the scripts that run against both a redis-server and dynaring.
const scriptsOf = "../../../resp/testdata/redis"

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
	"failover":   "every node takes writes, so there is no master to replace",
	"psync":      "no node has a log of all writes for a replica to follow",
	"pfdebug":    "only for Redis's own tests",
	"pfselftest": "only for Redis's own tests",
}

// TestCommandReference generates docs/reference/commands.md from the command table and the scripts,
// and compares it with the file. With -rewrite it replaces the file.
func TestCommandReference(t *testing.T) {
	scripts, err := fidelity.Load(scriptsOf)
	if err != nil {
		t.Fatal(err)
	}
	n, _ := runServing(t)
	page := commandReference(n.resp, scripts)
	if len(page) > maxReferenceBytes {
		t.Errorf("the page has %d bytes, more than %d", len(page), maxReferenceBytes)
	}
	if *rewrite {
		if err := os.WriteFile(referencePage, page, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if now, err := os.ReadFile(referencePage); err != nil || !bytes.Equal(now, page) {
		t.Errorf("docs/reference/commands.md is out of date (%v): run go test ./cmd/internal/node -run TestCommandReference -rewrite", err)
	}
}

// TestKnowsEveryRedisCommand: a node knows every command of a real redis-server, but unsupportedCommands.
func TestKnowsEveryRedisCommand(t *testing.T) {
	n, _ := runServing(t)
	ours, theirs := n.resp.Commands(), ask(t, startRedis(t), "COMMAND LIST")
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
				if c := n.resp.Find(step.Args); c != nil {
					sent[c.Name] = true
				}
			}
		}
	}
	for _, c := range n.resp.Commands() {
		if _, other := testedElsewhere[c.Name]; other == sent[c.Name] && c.Since != spec.Own {
			t.Errorf("%s: sent by a script: %v, by another test: %v", c.Name, sent[c.Name], other)
		}
	}
}

const referenceIntro = `# Commands

dynaring announces Redis %s, and has its commands except [these](#missing). A reply that Redis 7.0 had stays as it
was there, but gains the newer fields. Of Redis 8 and Valkey 9 it has the commands marked ‡, and the options SET IFEQ
(and relatives), BITOP DIFF (likewise), XADD IDMP, XREADGROUP CLAIM, and KEEPREF, DELREF and ACKED.
It has no JSON, search, vectors or time series.

A test compares replies and errors with a redis-server's byte for byte, in RESP2 and RESP3. They are the same, except
that fields of a hash and members of a set come in another order, and for the differences in the tables and
[at the end](#replies-that-differ). A multi-key command is atomic across hash slots,
[within limits](../guide/transactions.md#limits); see also [all limits](limits.md).

Each section lists the commands that are as in Redis by their cost, and then those that differ or that Redis
lacks (†). COMMAND DOCS shows every command's summary and arguments, and each command with subcommands has HELP.
This page is generated from the command table: do not edit it.

|[cost](../guide/types.md#command-cost)|meaning (\*: with an exception, which COMMAND DOCS gives)|
|-|-|
`

func commandReference(server *resp.Server, scripts []fidelity.Script) []byte {
	var page bytes.Buffer
	fmt.Fprintf(&page, referenceIntro, dispatch.RedisVersion)
	for _, c := range spec.Costs() {
		fmt.Fprintf(&page, "|%s|%s|\n", c, c.Meaning())
	}
	groups := map[string][]*spec.Info{}
	for _, c := range server.Commands() {
		isBare := c.HasSubcommands && c.Cost == 0
		if !isBare && !strings.HasSuffix(c.Name, "|help") {
			groups[c.Group] = append(groups[c.Group], c.Info)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		fmt.Fprintf(&page, "\n## %s\n\n", group)
		writeGroup(&page, groups[group])
	}
	page.WriteString("\n## Missing\n\nThese answer as unknown commands.\n\n")
	for _, name := range slices.Sorted(maps.Keys(unsupportedCommands)) {
		fmt.Fprintf(&page, "- %s: %s\n", strings.ToUpper(name), unsupportedCommands[name])
	}
	writeDifferences(&page, server, scripts)
	return page.Bytes()
}

// writeGroup lists the commands that are as in Redis by their cost, and describes the others.
func writeGroup(page *bytes.Buffer, commands []*spec.Info) {
	slices.SortFunc(commands, func(a, b *spec.Info) int { return strings.Compare(a.Title(), b.Title()) })
	asInRedis := map[spec.Cost][]string{}
	var others []*spec.Info
	for _, c := range commands {
		if c.Since == spec.Own || c.Differs != "" {
			others = append(others, c)
		} else {
			asInRedis[c.Cost] = append(asInRedis[c.Cost], referenceTitle(c))
		}
	}
	for _, cost := range spec.Costs() {
		if titles := asInRedis[cost]; titles != nil {
			fmt.Fprintf(page, "- **%s**: %s\n", cost, strings.Join(titles, ", "))
		}
	}
	if others != nil {
		writeDescriptions(page, others)
	}
}

// writeDescriptions writes a table of what our own commands do, and how the others differ from
// Redis's. Those with the same description share a row.
func writeDescriptions(page *bytes.Buffer, commands []*spec.Info) {
	var descriptions []string
	titles := map[string][]string{}
	for _, c := range commands {
		description := c.Differs
		if c.Since == spec.Own {
			description = strings.TrimSuffix(c.Summary+"; "+c.Differs, "; ")
		}
		description += "|" + c.Cost.String()
		if titles[description] == nil {
			descriptions = append(descriptions, description)
		}
		titles[description] = append(titles[description], referenceTitle(c))
	}
	page.WriteString("\n|command|difference|cost|\n|-|-|-|\n")
	for _, d := range descriptions {
		fmt.Fprintf(page, "|%s|%s|\n", strings.Join(titles[d], ", "), d)
	}
}

// referenceTitle returns a command's name with the marks that referenceIntro explains.
func referenceTitle(c *spec.Info) string {
	title := c.Title()
	if c.CostNote != "" {
		title += `\*`
	}
	if c.Since == spec.Own {
		title += " †"
	} else if c.Since >= "8" {
		title += " ‡"
	}
	return title
}

// scriptMarks matches the marks before a command in a script: see package fidelity.
var scriptMarks = regexp.MustCompile(`^([~@%>]\w* )+`)

// writeDifferences lists the reasons for which the scripts accept a reply that differs from Redis's,
// each with its first example. It leaves out the commands whose difference a table has described.
func writeDifferences(page *bytes.Buffer, server *resp.Server, scripts []fidelity.Script) {
	page.WriteString("\n## Replies that differ\n\n|example|reason|\n|-|-|\n")
	const maxExample = 48
	seen := map[string]bool{}
	for i := range scripts {
		var example string
		var command *spec.Info
		for _, step := range scripts[i].Steps {
			if step.Args != nil { // else the step only reads a reply
				example, command = scriptMarks.ReplaceAllString(step.Text, ""), server.Find(step.Args)
			}
			if step.Differs == "" || seen[step.Differs] || command != nil && command.Differs != "" {
				continue
			}
			seen[step.Differs] = true
			if len(example) > maxExample {
				example = example[:strings.LastIndexByte(example[:maxExample], ' ')] + " …"
			}
			fmt.Fprintf(page, "|`%s`|%s|\n", strings.ReplaceAll(example, "|", `\|`), step.Differs)
		}
	}
}
