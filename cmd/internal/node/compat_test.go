package node

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/fidelity"
)

var rewrite = flag.Bool("rewrite", false, "TestCompatibilityPage: write docs/COMPATIBILITY.md anew")

const compatPage = "../../../docs/COMPATIBILITY.md"

// scriptsOf is where the scripts are that are sent to a real redis-server and to dynaring.
const scriptsOf = "../../../resp/testdata/redis"

// elsewhere are the commands that no script can send, and the tests that send them.
var elsewhere = map[string]string{
	"command":         "TestTableLikeRedis, a command at a time",
	"waitaof":         "TestWaitAOF: Redis has it since 7.2",
	"client|no-touch": "TestTranscripts: Redis has it since 7.2",
	"client|setinfo":  "TestTranscripts: Redis has it since 7.2",
}

// notYet are the commands of Redis that a node does not know, each with its reason. There may be no others.
var notYet = map[string]string{
	"failover":   "there is no master whose place a replica could take: every node takes writes",
	"sync":       "no node has one sequence of all writes that a replica could follow: [copy the keys](moving-from-redis.md#your-keys)",
	"psync":      "as SYNC",
	"pfdebug":    "it is for Redis's own tests, and shows and changes how one server keeps a value",
	"pfselftest": "it tests Redis's own code",
}

// TestCompatibilityPage makes docs/COMPATIBILITY.md from the command table, the
// scripts and a real redis-server's list of commands, and compares it with the
// present file. With -rewrite it replaces the file.
func TestCompatibilityPage(t *testing.T) {
	scripts, err := fidelity.Load(scriptsOf)
	if err != nil {
		t.Fatal(err)
	}
	n, _ := runServing(t)
	theirs := redisCommands(t)
	for _, c := range theirs {
		known := slices.ContainsFunc(n.resp.Commands(), func(own dispatch.Known) bool { return own.Name == c.name })
		if why := notYet[c.name]; known == (why != "") {
			t.Errorf("%s: known: %v, why not: %q", c.name, known, why)
		}
	}
	page := compatibility(n.resp.Commands(), theirs, scripts)
	if *rewrite {
		if err := os.WriteFile(compatPage, page, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if now, err := os.ReadFile(compatPage); err != nil || !bytes.Equal(now, page) {
		t.Errorf("docs/COMPATIBILITY.md is not what the command table and testdata/redis say (%v); go test ./cmd/internal/node -run TestCompatibilityPage -rewrite", err)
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
		if _, other := elsewhere[c.Name]; other == sent[c.Name] && c.Since != sinceOurs {
			t.Errorf("%s: sent by a script: %v, by another test: %v", c.Name, sent[c.Name], other)
		}
	}
}

// sinceOurs marks commands that Redis does not have.
const sinceOurs = "0.1.0"

// redisCommand is a command of the real server.
type redisCommand struct{ name, group string }

// redisCommands asks a real redis-server for all its commands and subcommands, and returns
// them sorted by name.
func redisCommands(t *testing.T) (all []redisCommand) {
	c, err := startRedis(t)()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "COMMAND DOCS\r\n")
	raw, err := fidelity.ReadReply(bufio.NewReader(c))
	if err != nil {
		t.Fatal(err)
	}
	encoded := command.Encoded(raw)
	docs, err := encoded.Decoded()
	if err != nil {
		t.Fatal(err)
	}
	var add func(docs []command.Reply, group string)
	add = func(docs []command.Reply, group string) {
		for i := 0; i+1 < len(docs); i += 2 {
			of, subs := group, []command.Reply(nil)
			for j, fields := 0, docs[i+1].List(); j+1 < len(fields); j += 2 {
				switch string(fields[j].Bytes()) {
				case "group":
					of = string(fields[j+1].Bytes())
				case "subcommands":
					subs = fields[j+1].List()
				}
			}
			all = append(all, redisCommand{string(docs[i].Bytes()), of})
			add(subs, of)
		}
	}
	add(docs.List(), "")
	slices.SortFunc(all, func(a, b redisCommand) int { return strings.Compare(a.name, b.name) })
	return all
}

func compatibility(ours []dispatch.Known, commands []redisCommand, scripts []fidelity.Script) []byte {
	byName := map[string]dispatch.Known{}
	for _, c := range ours {
		byName[c.Name] = c
	}
	var page bytes.Buffer
	fmt.Fprintf(&page, `# Compatibility with Redis %s

This page is made from the command table and the scripts of
`+"`resp/testdata/redis`"+` by a test, which sends every script to a real redis-server
and to dynaring, in RESP2 and RESP3, and compares the replies byte for byte.

**yes**: as in Redis, to the letter of replies and errors, except that fields of a hash and
members of a set come in another order. **partly**: what is missing or differs is said.
**not yet**: it answers as an unknown command does, for the reason that is given.

A command on several keys takes effect as a whole, whichever hash slots they are in
([with limits](transactions.md#limits)). [limits.md](limits.md) compares all limits with Redis's.

`, resp.RedisVersion)
	lines := map[string][]string{} // by group
	counts := map[string]int{}
	for _, c := range commands {
		state, note := "not yet", notYet[c.name]
		if own, ok := byName[c.name]; ok {
			if state = "yes"; own.Partly != "" {
				state, note = "partly", own.Partly
			}
		}
		counts[state]++
		lines[c.group] = append(lines[c.group], fmt.Sprintf("| %s | %s | %s |\n", strings.ToUpper(strings.ReplaceAll(c.name, "|", " ")), state, note))
	}
	fmt.Fprintf(&page, "Of %d commands and subcommands: %d yes, %d partly, %d not yet.\n", len(commands), counts["yes"], counts["partly"], counts["not yet"])
	writeDifferences(&page, scripts)
	for _, g := range slices.Sorted(maps.Keys(lines)) {
		fmt.Fprintf(&page, "\n## %s\n\n| command | | |\n|---|---|---|\n%s", g, strings.Join(lines[g], ""))
	}
	page.WriteString("\n## dynaring's own\n\n| command | |\n|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if c := byName[name]; c.Since == sinceOurs {
			fmt.Fprintf(&page, "| %s | %s |\n", strings.ToUpper(strings.ReplaceAll(name, "|", " ")), c.Summary)
		}
	}
	return page.Bytes()
}

// writeDifferences lists the commands whose replies may differ from Redis's.
func writeDifferences(page *bytes.Buffer, scripts []fidelity.Script) {
	page.WriteString("\n## Accepted differences\n\n")
	commands := map[string][]string{} // by reason
	for i := range scripts {
		for _, step := range scripts[i].Steps {
			if step.Differs != "" {
				commands[step.Differs] = append(commands[step.Differs], "`"+strings.TrimPrefix(step.Text, "~ ")+"`")
			}
		}
	}
	if len(commands) == 0 {
		page.WriteString("None.\n")
		return
	}
	page.WriteString("| why | where |\n|---|---|\n")
	for _, reason := range slices.Sorted(maps.Keys(commands)) {
		where := slices.Compact(commands[reason])
		const most = 8
		if len(where) > most {
			where = append(where[:most:most], fmt.Sprintf("and %d more", len(where)-most))
		}
		fmt.Fprintf(page, "| %s | %s |\n", reason, strings.ReplaceAll(strings.Join(where, ", "), "|", `\|`))
	}
}
