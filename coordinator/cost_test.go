package coordinator

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/storage/testenv"
)

// This file proves for the whole table of commands that cost follows the request. The cases are
// in testdata/cost.txt.

// The sizes of the keys, in elements. Strings have stringBytes for each element.
const (
	smallSize   = 100
	largeSize   = 100 * smallSize
	stringBytes = 400
)

// costExceptions are the commands that cost the size of a key although Redis's do not.
// docs/guide/types.md repeats the list.
var costExceptions = map[string][]string{
	"moving or copying a key":             {"rename", "renamenx", "move", "copy"},
	"deleting a collection with counters": {"del", "unlink"},
	"changing a large string":             {"append", "setrange", "bitfield", "dput", "ddel"},
}

// A growth says how much more a command may cost on the large key than on the small one.
type growth struct {
	factor uint64
	runs   int // through each node. The cheapest counts: the first may build an index. 0: one run in all
	// onlyAllocations: what is read and copied depends on whether the key fits into the cache.
	onlyAllocations bool
	byLimit         bool // only a limit or count keeps the command from using the whole key
}

var growths = map[string]growth{
	"constant": {factor: 4, runs: 2},
	"limited":  {factor: 4, runs: 2, byLimit: true},
	"once":     {factor: 4},
	"linear":   {factor: 250, onlyAllocations: true},
}

// slack is bounded work that only a large key has, such as the walk from the nearest mark of
// the rank index. It is far below the work for all elements of the large key.
var slack = effort{rowsRead: 1500, bytesRead: 128 << 10, bytesSent: 16 << 10, allocations: 3000, bytesAllocated: 512 << 10}

// costCase is a line of testdata/cost.txt.
type costCase struct {
	growth
	setup   []string
	command string
}

func readCostCases(t *testing.T) (cases []costCase) {
	text, err := os.ReadFile("testdata/cost.txt")
	if err != nil {
		t.Fatal(err)
	}
	var section growth
	for line := range strings.Lines(string(text)) {
		switch line = strings.TrimSpace(line); {
		case line == "" || strings.HasPrefix(line, "//"):
		case line[0] == '[':
			if section = growths[strings.Trim(line, "[]")]; section.factor == 0 {
				t.Fatalf("unknown section %s", line)
			}
		default:
			all := strings.Split(line, ";")
			cases = append(cases, costCase{section, all[:len(all)-1], strings.TrimSpace(all[len(all)-1])})
		}
	}
	return cases
}

// costKeys are the keys of one size.
type costKeys struct {
	*meteredCluster
	size int
	dump []byte // of $few
}

var placeholder = regexp.MustCompile(`[$@#%](\w+)`)

// expand replaces the placeholders that testdata/cost.txt explains.
func (k *costKeys) expand(text string) [][]byte {
	numbers := map[string]int{"mid": k.size / 2, "size": k.size}
	args := argsOf(placeholder.ReplaceAllStringFunc(text, func(word string) string {
		n, named := numbers[word[1:]]
		if !named {
			n, _ = strconv.Atoi(word[1:])
		}
		switch word[0] {
		case '$':
			return fmt.Sprintf("{here}%s:%05d", word[1:], k.size)
		case '@':
			return fmt.Sprintf("{there}%s:%05d", word[1:], k.size)
		case '#':
			return costMember(n)
		}
		return strconv.Itoa(n)
	}))
	if i := slices.IndexFunc(args, func(a []byte) bool { return string(a) == "<dump>" }); i >= 0 {
		args[i] = k.dump
	}
	return args
}

func (k *costKeys) run(text string) command.Reply {
	k.t.Helper()
	return k.must(k.try(k.nodes["n1"], k.expand(text), false))
}

// fill adds elements to a key, a thousand at a time.
func (k *costKeys) fill(start string, n int, element func(i int) string) {
	for from := 0; from < n; from += 1000 {
		args := k.expand(start)
		for i := from; i < min(n, from+1000); i++ {
			args = append(args, argsOf(element(i))...)
		}
		k.must(k.try(k.nodes["n1"], args, false))
	}
}

func newCostKeys(c *meteredCluster, size int) *costKeys {
	k := &costKeys{meteredCluster: c, size: size}
	// Scores are geohashes too, some kilometres apart.
	scored := func(i int) string { return fmt.Sprint(int64(i)<<30, " ", costMember(i)) }
	k.fill("HSET $hash", size, func(i int) string { return costMember(i) + " 1" })
	k.fill("SADD $set", size, costMember)
	k.fill("SADD @set", size, costMember)
	k.fill("RPUSH $list", size, costMember)
	k.fill("RPUSH $log", size, costMember)
	k.fill("ZADD $zset", size, scored)
	k.fill("ZADD $lex", size, func(i int) string { return "0 " + costMember(i) })
	for _, key := range []string{"$", "@"} {
		k.fill("SADD "+key+"few", 10, costMember)
		k.fill("ZADD "+key+"zfew", 10, scored)
	}
	k.run(fmt.Sprint("SETRANGE $string ", size*stringBytes, " x"))
	k.run(fmt.Sprint("SETRANGE $bitmap 0 ", strings.Repeat("x", size*stringBytes)))
	k.run("SETBIT $bitmap 0 1")
	k.fillStream()
	dump := k.run("DUMP $few")
	k.dump = dump.Bytes()
	for _, name := range []string{"$hash", "$set", "$list", "$log", "$zset", "$lex", "$stream"} {
		if head, err := c.nodes["n1"].replica.Head(key(string(k.expand(name)[0]))); err != nil || !head.IsHead() {
			c.t.Fatalf("%s of %d elements has no row for each: %v", name, size, err)
		}
	}
	return k
}

// fillStream makes a stream whose last entry is pending for the consumer "healthy", and all
// others for "stuck".
// leakConsumers gives $leaky a consumer for each tenth element, half of them with a pending entry.
func (k *costKeys) leakConsumers() {
	n := k.nodes["n1"]
	k.run("XGROUP CREATE $leaky group 0 MKSTREAM")
	p := Pipeline{Cluster: n.Coordinator, Env: k.envs[n], Proto: proto.RESP2}
	for i := range k.size / 20 {
		for _, text := range []string{"XADD $leaky * field value", "XREADGROUP GROUP group busy#%d STREAMS $leaky >", "XGROUP CREATECONSUMER $leaky group idle#%d"} {
			args := k.expand(strings.ReplaceAll(text, "%d", strconv.Itoa(i)))
			if _, err := p.Add(k.table.Find(args), command.Request{Args: args}); err != nil {
				k.t.Fatal(err)
			}
		}
	}
	p.Run(k.t.Context())
	if got := k.run("XINFO GROUPS $leaky"); got.List()[0].List()[3].Int() != int64(k.size/20*2) {
		k.t.Fatalf("XINFO GROUPS shows %q, want %d consumers", flat(got), k.size/20*2)
	}
}

func (k *costKeys) fillStream() {
	n := k.nodes["n1"]
	for from := 1; from <= k.size; from += smallSize {
		p := Pipeline{Cluster: n.Coordinator, Env: k.envs[n], Proto: proto.RESP2}
		start := k.expand("XADD $stream")
		for id := from; id < from+smallSize; id++ {
			args := slices.Concat(start, argsOf(fmt.Sprint(id, " field value")))
			if _, err := p.Add(k.table.Find(args), command.Request{Args: args}); err != nil {
				k.t.Fatal(err)
			}
		}
		p.Run(k.t.Context())
	}
	k.run("XGROUP CREATE $stream group 0")
	k.run(fmt.Sprint("XREADGROUP GROUP group stuck COUNT ", k.size-1, " STREAMS $stream >"))
	k.run("XREADGROUP GROUP group healthy STREAMS $stream >")
	k.leakConsumers()
	if pending := k.run("XPENDING $stream group"); pending.List()[0].Int() != int64(k.size) {
		k.t.Fatalf("%d entries are pending, want %d", pending.List()[0].Int(), k.size)
	}
}

// cheapest returns the least work of some runs of a case through a node.
func (k *costKeys) cheapest(c *costCase, n *node, inMulti bool) (least effort) {
	for i := range max(c.runs, 1) {
		for _, text := range c.setup {
			k.run(text)
		}
		args := k.expand(c.command)
		for kind, spent := range k.measure(func() { k.must(k.try(n, args, inMulti)) }) {
			if i == 0 || spent < least[kind] {
				least[kind] = spent
			}
		}
	}
	return least
}

// Each command costs about the same on a small key and on one that is a hundred times as large,
// unless its reply or Redis's own complexity grows with the key. That holds through the key's
// leader, through other nodes, and in a transaction.
func TestCostFollowsRequest(t *testing.T) {
	testenv.Medium(t)
	cases := readCostCases(t)
	synctest.Test(t, func(t *testing.T) {
		cluster := newMeteredCluster(t)
		small, large := newCostKeys(cluster, smallSize), newCostKeys(cluster, largeSize)
		ways := []struct {
			node    string
			inMulti bool
		}{{"n1", false}, {"n2", false}, {"n3", false}, {"n1", true}}
		for _, c := range cases {
			for _, way := range ways {
				n := cluster.nodes[way.node]
				if excess := c.excess(small.cheapest(&c, n, way.inMulti), large.cheapest(&c, n, way.inMulti)); excess != "" {
					t.Errorf("%s (through %s, in MULTI: %t): %s", c.command, way.node, way.inMulti, excess)
					break
				}
				if c.runs == 0 {
					break
				}
			}
		}
	})
}

// excess describes the work that has grown too much; "": none has.
func (g growth) excess(small, large effort) string {
	var found []string
	for kind := range small {
		if testenv.Race && (kind == allocations || kind == bytesAllocated) {
			continue
		}
		if large[kind] > g.factor*small[kind]+slack[kind] && (kind == allocations || !g.onlyAllocations) {
			found = append(found, fmt.Sprintf("%s grow from %d to %d", effortNames[kind], small[kind], large[kind]))
		}
	}
	return strings.Join(found, ", ")
}

func TestEveryCommandHasCostCase(t *testing.T) {
	t.Parallel()
	table, err := catalog.NewTable()
	if err != nil {
		t.Fatal(err)
	}
	covered := slices.Concat(slices.Collect(maps.Values(costExceptions))...)
	for _, c := range readCostCases(t) {
		if cmd := table.Find(argsOf(c.command)); cmd != nil {
			covered = append(covered, cmd.Name)
		}
	}
	for _, cmd := range table.Rows {
		if !cmd.Internal && !slices.Contains(covered, cmd.Name) {
			t.Errorf("%s has no case in testdata/cost.txt", cmd.Name)
		}
	}
}

// limitWords are the keywords with which a client bounds a command's work.
var limitWords = []string{"LIMIT", "COUNT", "ANY", "MAXLEN", "RANK", "SAMPLES"}

// limitsIn returns the limits in a command's syntax: their keywords, and "" for a count without one.
func limitsIn(syntax []spec.Argument) (limits []string) {
	for _, a := range syntax {
		switch {
		case slices.Contains(limitWords, a.Token):
			limits = append(limits, a.Token)
		case a.Token == "" && a.Name == "count" && a.Type == "integer":
			limits = append(limits, "")
		default:
			limits = append(limits, limitsIn(a.Arguments)...)
		}
	}
	return limits
}

func TestEveryLimitHasCostCase(t *testing.T) {
	t.Parallel()
	table, err := catalog.NewTable()
	if err != nil {
		t.Fatal(err)
	}
	covered := map[string][]string{}
	for _, c := range readCostCases(t) {
		if cmd := table.Find(argsOf(c.command)); cmd != nil && c.byLimit {
			covered[cmd.Name] = slices.Concat(covered[cmd.Name], strings.Fields(c.command), []string{""})
		}
	}
	for _, cmd := range table.Rows {
		syntax, err := spec.ParseSyntax(cmd.Syntax, len(cmd.Keys))
		if err != nil {
			t.Fatal(err)
		}
		for _, limit := range limitsIn(syntax) {
			if !slices.Contains(covered[cmd.Name], limit) {
				t.Errorf("%s has no case for its %s under [limited] in testdata/cost.txt", cmd.Name, cmp.Or(limit, "count"))
			}
		}
	}
}

// The manual prints the Cost of each row, so a row may claim a constant cost only if its cases are
// measured against that claim. The manual lists the costExceptions separately.
func TestCostClassesMatchCases(t *testing.T) {
	t.Parallel()
	table, err := catalog.NewTable()
	if err != nil {
		t.Fatal(err)
	}
	exceptions := slices.Concat(slices.Collect(maps.Values(costExceptions))...)
	for _, c := range readCostCases(t) {
		cmd := table.Find(argsOf(c.command))
		if cmd == nil || slices.Contains(exceptions, cmd.Name) {
			continue
		}
		if cmd.Cost == spec.Constant && c.growth == growths["linear"] {
			t.Errorf("%s has Cost: spec.Constant, but its case %q is under [linear] in testdata/cost.txt: "+
				"move the case to [constant], or correct the row's Cost", cmd.Name, c.command)
		}
	}
}

func TestManualListsCostExceptions(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../docs/guide/types.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n| exception | commands |")
	section, _, _ = strings.Cut(section, "\n\n")
	listed := map[string][]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| (.*?) \\| (`.*?) \\|").FindAllStringSubmatch(section, -1) {
		listed[row[1]] = strings.Split(strings.ToLower(strings.ReplaceAll(row[2], "`", "")), ", ")
	}
	if !maps.EqualFunc(listed, costExceptions, slices.Equal) {
		t.Errorf("docs/guide/types.md lists the exceptions %q, want %q", listed, costExceptions)
	}
}
