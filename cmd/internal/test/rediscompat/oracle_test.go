package rediscompat

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/fidelity"
)

// A node has commands and options that are newer than Redis 7.0. One rule covers them all: a server
// is compared with a node only in what its own command table has.

// commandTable is what a real server says about its commands, by name. The nil table has everything.
type commandTable map[string]documented

// documented is a command in a commandTable.
type documented struct {
	arity  int
	tokens map[string]bool // the keywords of its options, in upper case
}

func readCommandTable(t *testing.T, dial fidelity.Dial) commandTable {
	t.Helper()
	table := commandTable{}
	table.addCommands(ask(t, dial, "COMMAND"))
	table.addDocs(ask(t, dial, "COMMAND DOCS"))
	if len(table["set"].tokens) == 0 {
		t.Fatal("the server documents no options of SET")
	}
	return table
}

func (table commandTable) addCommands(infos command.Reply) {
	const name, arity, subcommands = 0, 1, 9
	for _, info := range infos.List() {
		fields := info.List()
		table[string(fields[name].Bytes())] = documented{int(fields[arity].Int()), map[string]bool{}}
		table.addCommands(fields[subcommands])
	}
}

func (table commandTable) addDocs(docs command.Reply) {
	for pair := range slices.Chunk(docs.List(), 2) {
		for _, token := range tokensOf(fieldOf(pair[1], "arguments").List()...) {
			table[string(pair[0].Bytes())].tokens[token] = true
		}
		table.addDocs(*fieldOf(pair[1], "subcommands"))
	}
}

// fieldOf returns a value of a map, or an empty reply.
func fieldOf(m command.Reply, name string) *command.Reply {
	for pair := range slices.Chunk(m.List(), 2) {
		if len(pair) == 2 && string(pair[0].Bytes()) == name {
			return &pair[1]
		}
	}
	return new(command.Reply)
}

// tokensOf returns the keywords in arguments of COMMAND DOCS, outermost first.
func tokensOf(args ...command.Reply) (tokens []string) {
	for _, a := range args {
		if token := fieldOf(a, "token").Bytes(); len(token) > 0 {
			tokens = append(tokens, strings.ToUpper(string(token)))
		}
		tokens = append(tokens, tokensOf(fieldOf(a, "arguments").List()...)...)
	}
	return tokens
}

func (table commandTable) hasCommand(c *spec.Info) bool {
	_, ok := table[c.Name]
	return ok || table == nil
}

// knownArguments returns a command's arguments without the options that the server lacks.
func (table commandTable) knownArguments(c *spec.Info, args []spec.Argument) (known []spec.Argument) {
	if table == nil {
		return args
	}
	for _, a := range args {
		isGroup := len(a.Arguments) > 0
		a.Arguments = table.knownArguments(c, a.Arguments)
		if (a.Token == "" || table[c.Name].tokens[strings.ToUpper(a.Token)]) && isGroup == (len(a.Arguments) > 0) {
			known = append(known, a)
		}
	}
	return known
}

// missingTokens returns the keywords of a command that the server lacks, in upper case.
func (table commandTable) missingTokens(c *spec.Info) (missing []string) {
	tokens := map[string]bool{}
	addTokens(tokens, c.Arguments)
	for _, token := range slices.Sorted(maps.Keys(tokens)) {
		if token = strings.ToUpper(token); !table[c.Name].tokens[token] {
			missing = append(missing, token)
		}
	}
	return missing
}

// understands reports whether the server has a command, and every option that words give it.
func (table commandTable) understands(c *spec.Info, words []string) bool {
	if table == nil {
		return true
	}
	theirs, ok := table[c.Name]
	if !ok || theirs.arity != c.Arity && len(words) > theirs.arity {
		return false
	}
	missing := table.missingTokens(c)
	return !slices.ContainsFunc(words, func(w string) bool { return slices.Contains(missing, strings.ToUpper(w)) })
}

// TestNewerRowsLikeRedis checks each row that has more than Redis 7.0's. A newer server has the
// command with all its options, and COMMAND INFO is that of one of the servers.
func TestNewerRowsLikeRedis(t *testing.T) {
	t.Parallel()
	var dials []fidelity.Dial
	var tables []commandTable
	for _, release := range []fidelity.Release{{}, fidelity.Redis8, fidelity.Valkey9} {
		dial := startRedisFor(t, fidelity.Needs{Server: release})
		dials, tables = append(dials, dial), append(tables, readCommandTable(t, dial))
	}
	n, ours := runServing(t)
	infoOf := func(dial fidelity.Dial, name string) string {
		info := ask(t, dial, "COMMAND INFO "+name)
		return withoutProse(t, info.Append(nil, 2), nil)
	}
	for _, c := range n.RESP().Commands() {
		ofRedis := *c.Info
		ofRedis.Arguments = slices.DeleteFunc(slices.Clone(c.Arguments), func(a spec.Argument) bool { return a.Since == spec.Own })
		hasRow := func(table commandTable) bool { return table.hasCommand(c.Info) && table.missingTokens(&ofRedis) == nil }
		if c.Since == spec.Own || c.HasSubcommands || hasRow(tables[0]) {
			continue
		}
		if !slices.ContainsFunc(tables, hasRow) {
			t.Errorf("no server has %s with all of %s", c.Name, tables[0].missingTokens(c.Info))
		}
		if c.Name == "waitaof" {
			continue // as in Redis 7.2; in @blocking, as it is since, some users would lose it
		}
		var theirs []string
		for _, dial := range dials {
			theirs = append(theirs, infoOf(dial, c.Name))
		}
		if got := infoOf(ours, c.Name); !slices.Contains(theirs, got) {
			t.Errorf("COMMAND INFO %s\n theirs: %q\n ours:   %q", c.Name, theirs, got)
		}
	}
}
