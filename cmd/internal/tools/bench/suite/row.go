package suite

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// Row is one kind of request.
type Row struct {
	load.Load
	// Slow says that a request takes milliseconds in some system or release, so that fewer are sent.
	Slow bool

	needs   []*data
	via     system.Interface
	standIn string // what Kvrocks and Redis get instead of the words and their setup
	tool    *tool  // replaces the words
}

// HasStandIn reports whether Kvrocks and Redis get another request than dynaring, because they lack its feature.
func (r Row) HasStandIn() bool { return r.standIn != "" }

// NeedsLargeKey reports whether the row needs a collection that takes long to write.
func (r Row) NeedsLargeKey() bool {
	return slices.ContainsFunc(r.needs, func(d *data) bool { return d.large })
}

// Choose returns the rows whose names match, in the order in which they have to run. nil matches all.
// The tools empty their system, so they need one of their own.
func Choose(names *regexp.Regexp) (commands, tools []Row, _ error) {
	differs := func(r Row) bool { return names != nil && !names.MatchString(r.Name) }
	commands, tools = slices.DeleteFunc(commandRows(), differs), slices.DeleteFunc(toolRows(), differs)
	if len(commands)+len(tools) == 0 {
		return nil, nil, fmt.Errorf("-rows: no request has a name that matches %q", names)
	}
	return commands, tools, nil
}

// write returns a row whose # are below the numbers of its first data.
func write(name, words string, needs ...*data) Row {
	r := Row{Load: load.NewRequest(name, words, 1).Singly(), needs: needs}
	if len(needs) > 0 {
		r.Numbers = needs[0].Numbers
	}
	return r
}

// read is like write, but Kvrocks and Redis wait for no replica.
func read(name, words string, needs ...*data) Row {
	r := write(name, words, needs...)
	r.ReadOnly = true
	return r
}

// among sets how many numbers a # stands for.
func (r Row) among(numbers int) Row { r.Numbers = numbers; return r }

// sized sets the bytes of a value.
func (r Row) sized(bytes int) Row { r.ValueSize = bytes; return r }

func (r Row) slow() Row                          { r.Slow = true; return r }
func (r Row) mayMiss() Row                       { r.MayMiss = true; return r }
func (r Row) pipelined() Row                     { r.Pipeline = load.Depth; return r }
func (r Row) through(via system.Interface) Row   { r.via = via; return r }
func (r Row) after(setup string) Row             { r.Setup = setup; return r }
func (r Row) withSubscribers(command string) Row { r.Subscribe = command; return r }
func (r Row) withStandIn(words string) Row       { r.standIn = words; return r }
func (r Row) withSource(source string) Row       { r.Script = source; return r }

// calling makes the row's words the arguments of EVALSHA.
func (r Row) calling(source string) Row {
	r.Words, r.Script = load.NewScript("", source, r.Words, r.Request).Words, source
	return r
}

// each returns n copies of some words, in which ? is the number of the copy.
func each(n int, words string) string { return numbered(0, n, " "+words) }

// numbered returns a copy of a text for each number from first on and below end, with the number in place of ?.
func numbered(first, end int, text string) string {
	var all strings.Builder
	for i := first; i < end; i++ {
		all.WriteString(strings.ReplaceAll(text, "?", strconv.Itoa(i)))
	}
	return all.String()
}
