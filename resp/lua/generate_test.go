package lua

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// prelude defines what random programs use: log records values, and tick ends endless loops.
//
//go:embed testdata/prelude.txt
var prelude string

// generator writes random valid programs. Variables have types, which their names begin with, so that
// most operations succeed; now and then an operand has any type, and fails or meets a metamethod.
//
// A program's output must be the same in every run, so no table or function becomes a key or is
// printed. Strings grow at most linearly.
type generator struct {
	*rand.Rand
	variables []string // in scope
	names     int
	depth     int
	inLoop    bool
	vararg    bool
}

// The types of variables: number, string, table, object with metamethods, function, any.
const types = "nnnsstttofaa"

// A template is Lua with placeholders: $n, $s, $t, $o, $f and $a for an expression of a type, $c for a
// condition, $k for a key, $l for a list, and @n, @s, … for a variable. The first leaves[type]
// templates of a type do not nest.
var (
	leaves    = map[byte]int{'n': 5, 's': 3, 't': 2, 'o': 1, 'f': 1, 'a': 7, 'c': 2, 'k': 4}
	templates = map[byte][]string{
		'n': {"@n", "@n", "$d", "$d", "$r",
			"$n + $n", "$n - $n", "$n * $n", "$n / $n", "$n % $n", "($n)", "($n + $n) * $n", "- $n", "#$T", "#$S",
			"math.floor($n % 9) ^ 2", "2 ^ $d", "- 2 ^ - $d", "$o + $n", "$n * $o", "- $o", "$o % $o", "$o ^ $n", "'10' + $n", "'0x1F' * ' 2 '",
			"($c and $n or $n)", "select('#', $l)", "(log($n))", "math.max($n, $n)", "math.fmod($n, $n)", "math.ceil($n)", "math.abs($n)",
			"bit.bxor($n, $n)", "(tonumber($s) or $n)", "($S:byte($d) or 0)", "table.maxn($t)", "(true and $n)", "(nil or $n)",
			"(function(...) @n = $n return $n end)()", "(@n + (function(...) @n = $n return 1 end)())"},
		's': {"@s", "$q", "$q",
			"($s .. $q)", "($n .. $s)", "($q .. $n .. $s .. $n)", "(($s .. $n) .. $q)", "($q .. $o .. $s .. $n)", "tostring($n)", "type($a)",
			"$S:sub($n, $n)", "$S:sub($d)", "$S:upper()", "$S:reverse()", "$S:sub(1, 5):rep($d)", "($c and $s or $s)",
			"string.format('%5.2f|%d|%s|%q|%g', $n, $d, $s, $q, $n):sub(1, 60)", "($S:sub(1, 9):gsub($p, $q))", "($S:sub(1, 9):gsub($p, log))",
			"($S:match($p) or $s)", "show($a, 1):sub(1, 40)", "table.concat({$n, $s, $n}, $q)", "cjson.encode({a = $d, [$q] = $s, bb = {$d}, [$d] = 1}):sub(1, 99)"},
		't': {"@t", "@t", "$b", "$b", "$b", "{$l}", "($c and $t or $t)", "setmetatable($b, {__index = $t})", "setmetatable($b, {__newindex = $t})",
			"cmsgpack.unpack(cmsgpack.pack({$d, x = $s, [$q] = $d}))"},
		'o': {"@o", "object($n)"},
		'f': {"@f", "$F", "$F", "$F", "log", "coroutine.wrap(function(...) log(coroutine.yield($l)) return coroutine.yield(...) end)"},
		'a': {"@a", "nil", "true", "false", "@n", "@s", "$v",
			"$n", "$n", "$s", "$t", "$o", "$f", "$c", "$T[$k]", "$T.x", "$O.y", "$m", "$m", "($m)", "($a and $a)", "($a or $a)", "$a and $a or $a", "rawget($t, $k)"},
		'c': {"@a", "@n > $d",
			"$n < $n", "$n <= $n", "$n > $n", "$n >= $n", "$n == $n", "$s < $s", "$s >= $s", "$A == $A", "$A ~= $A", "$o == $o", "$o < $o", "$o >= $o",
			"not $A", "not ($c)", "$c and $c", "$c or $c", "($c or $c) and $c", "not ($c and $c) or $c", "$n < $n == $A", "$a"},
		'k': {"$d", "$d", "$q", "'x'", "$n", "$s", "#$T + 1", "$r", "(not $A)"},
		// Calls, with any number of results.
		'm': {"$G($l)", "$G($l)", "list($l)", "log($l)", "$O($l)", "unpack($t)", "unpack($t, $d, $d)", "select($d + 1, $l)", "pcall($f, $a, $a)",
			"xpcall($f, log)", "next($t)", "$S:find($p)", "$S:byte(1, $d)", "$G $q", "$G $b", "({go = $f}):go($l)", "table.remove($t)", "$v",
			"coroutine.resume(coroutine.create($F), $a)"},
	}
	statements = []string{
		"log($l)", "log($l)", "log($t)", "@n = $n", "@s = $s", "@a = $a", "@t = $t", "@f = $f", "@n, @n = $n, $n", "@a, @a, @a = $l", "@a = $l",
		"$T[$k] = $a", "$T[$k] = $a", "$T[$k] = nil", "$T.x, $T[$k] = $l", "@t[@n], @n, @t = $a, $n, $t", "@n, @t[@n] = $n, $a", "$O[$k] = $a", "$G($l)",
		"table.insert($t, $a)", "table.insert($t, $d, $a)", "log(table.remove($t, $d))", "rawset($t, $k, $a)", "function @t.x(...) return ... end",
		"function @t:y(p) return self, p, arg end", "for i = $d, $d * 9, 1 + $d do @t[i] = $a end", "for i = 1, $d * 3 do @t[$q .. i] = i end",
		"do local t = {$n, $n, $d, $d, $d, $d} table.sort(t, function(a, b) log(a, b) return a % 3 < b % 3 end) log(t) end",
		"if $c then $B end", "if $c then $B else $B end", "if $c then $B elseif $c then $B elseif $c then $B else $B end", "do $B end",
		"do local co = coroutine.create(function(...) log(coroutine.yield($l)) return $l end) " +
			"for i = 1, $d do log(coroutine.resume(co, $a), coroutine.status(co)) log(coroutine.resume(co, i, i)) end end",
		"log(pcall($F, $a))", "log(pcall(function() $E end))", "if $d == $d then error($a, $d % 3) end",
	}
	literals = map[byte][]string{
		'r': {"0.5", "0.1", "1e15", "4294967291", "16777619", "1e308", "0xff", "3.", "2.5e-3", "9007199254740993", "100", "33"},
		'q': {"''", "'a'", "'x'", `"key"`, "'12'", "'1e1'", " [[long]]", " [=[]]]=]", `'a\0b'`, `'\65\n\\'`, "'Hello,World'", "'%1'", "'(a(b)c)'", "'a-key-of-more-than-thirty-two-bytes-in-all'"},
		'p': {"'%a+'", "'(%d)(.?)'", "'^.'", "'.-$'", "'[a-c%d]*'", "'%b()'", "'()a'", "'%f[%w]%w'", "'(.)%1'", "''"},
	}
)

func randomProgram(seed uint64) string {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), variables: []string{"n0", "s0", "t0", "o0", "f0", "a0"}}
	var text strings.Builder
	for range 4 {
		text.WriteString(g.expand("log(pcall(function() $E end)) "))
	}
	return prelude + g.breakLines(text.String()) + "log(n0, s0, t0, a0) return out"
}

// breakLines turns some spaces into line breaks, which shows in the line numbers of errors.
func (g *generator) breakLines(text string) string {
	b := []byte(text)
	for i := range len(b) - 1 {
		if b[i] == ' ' && !strings.Contains(" (2'", text[i+1:i+2]) && g.IntN(12) == 0 {
			b[i] = '\n'
		}
	}
	return string(b)
}

func (g *generator) pick(list []string) string { return list[g.IntN(len(list))] }

func (g *generator) expand(template string) string {
	var b strings.Builder
	for i := 0; i < len(template); i++ {
		switch template[i] {
		case '$':
			i++
			b.WriteString(g.placeholder(template[i]))
		case '@':
			i++
			b.WriteString(g.variable(template[i]))
		default:
			b.WriteByte(template[i])
		}
	}
	return b.String()
}

func (g *generator) variable(kind byte) string {
	for {
		if name := g.variables[max(g.IntN(len(g.variables)), g.IntN(len(g.variables)))]; name[0] == kind {
			return name
		}
	}
}

// fresh returns the name for a new variable; at times one that hides another.
func (g *generator) fresh(kind byte) string {
	if g.IntN(5) == 0 {
		return g.variable(kind)
	}
	g.names++
	return string(kind) + strconv.Itoa(g.names)
}

func (g *generator) placeholder(kind byte) string {
	switch kind {
	case 'd':
		return strconv.Itoa(g.IntN(7))
	case 'r', 'q', 'p':
		return g.pick(literals[kind])
	case 'v':
		if g.vararg {
			return "..."
		}
		return "list()"
	case 'T', 'S', 'O', 'A':
		return g.prefix(kind - 'A' + 'a')
	case 'G':
		return g.prefix('f')
	case 'l':
		return g.list()
	case 'b':
		return g.constructor()
	case 'F':
		return g.function()
	case 'B':
		return g.block()
	case 'E':
		return g.body(false)
	}
	return g.expression(kind)
}

func (g *generator) expression(kind byte) string {
	g.depth++
	defer func() { g.depth-- }()
	if strings.IndexByte("nst", kind) >= 0 && g.IntN(150) == 0 {
		return g.expand(g.pick([]string{"nil", "true", "@t.none", "($A + 1)", "#($A .. '')", "$q", "@t.none.y", "undefined"}))
	}
	choices := templates[kind]
	if n := leaves[kind]; n > 0 && g.IntN(7) < g.depth-1 {
		choices = choices[:n]
	}
	return g.expand(g.pick(choices))
}

// prefix returns an expression that can be indexed or called.
func (g *generator) prefix(kind byte) string {
	if g.IntN(3) > 0 {
		return g.variable(kind)
	}
	return "(" + g.expression(kind) + ")"
}

func (g *generator) list() string {
	var items []string
	for range g.IntN(3) {
		items = append(items, g.expression('a'))
	}
	return strings.Join(append(items, g.expression("aam"[g.IntN(3)])), ", ")
}

func (g *generator) constructor() string {
	var fields []string
	if g.IntN(8) == 0 { // near the sizes at which a constructor stores its items
		for i := range []int{14, 47, 97}[g.IntN(3)] + g.IntN(5) {
			fields = append(fields, g.pick([]string{strconv.Itoa(i), strconv.Itoa(i), "nil", "n0"}))
		}
	}
	for range g.IntN(6) {
		fields = append(fields, g.expand(g.pick([]string{"$a", "$a", "$m", "nil", "[$k] = $a", "x = $a", "goto = $m", "[$d] = $d"})))
	}
	if len(fields) > 0 && g.IntN(4) == 0 {
		fields = append(fields, "")
	}
	return "{" + strings.Join(fields, g.pick([]string{", ", "; "})) + "}"
}

func (g *generator) function() string {
	var params []string
	for range g.IntN(3) {
		params = append(params, g.fresh('a'))
	}
	vararg := g.IntN(2) == 0
	body := g.body(vararg, params...)
	if vararg {
		params, body = append(params, "..."), g.pick([]string{"", "", "log(arg); "})+body
	}
	return fmt.Sprintf("function(%s) tick(); %s end", strings.Join(params, ", "), body)
}

func (g *generator) body(vararg bool, params ...string) string {
	outer := *g
	g.inLoop, g.vararg = false, vararg
	defer func() { g.inLoop, g.vararg = outer.inLoop, outer.vararg }()
	return g.block(params...)
}

func (g *generator) loopBody(until bool, variables ...string) string {
	outer := g.inLoop
	g.inLoop = true
	defer func() { g.inLoop = outer }()
	if !until {
		return "tick(); " + g.block(variables...)
	}
	last := g.fresh('n')
	return fmt.Sprintf("tick(); local %s = #out; %s until (function() return %[1]s + fuel end)() %% 3 == 0", last, g.block(last))
}

func (g *generator) block(variables ...string) string {
	outer := g.variables
	g.variables = slices.Concat(outer, variables)
	g.depth++
	defer func() { g.variables, g.depth = outer, g.depth-1 }()
	var list []string
	for range g.IntN(max(8-2*g.depth, 1)) + max(3-g.depth, 0) {
		list = append(list, g.statement()+";")
	}
	switch n := g.IntN(8); {
	case n == 0 && g.inLoop:
		list = append(list, "break")
	case n == 1 || n < 6 && !g.inLoop:
		list = append(list, g.expand(g.pick([]string{"return $l", "return $m", "return $a", "return"})))
	}
	return strings.Join(list, " ")
}

func (g *generator) statement() string {
	switch g.IntN(16) {
	case 0, 1, 2:
		kind := types[g.IntN(len(types))]
		return g.declare("local %s = "+escape(g.expression(kind)), g.fresh(kind))
	case 3:
		return g.declare("local %s"+escape(g.pick([]string{"", " = " + g.list()})), g.fresh('a'), g.fresh('a'), g.fresh('a'))
	case 4:
		head := g.declare("local function %s", g.fresh('f'))
		return head + strings.TrimPrefix(g.function(), "function")
	case 5:
		v := g.fresh('n')
		return "for " + v + g.expand(g.pick([]string{" = 1, $d", " = $d, $d, -1", " = $d, $n % 5, 0.5", " = '1', #$T"})) + " do " + g.loopBody(false, v) + " end"
	case 6:
		k, v := g.fresh('a'), g.fresh('a')
		values := g.expand(g.pick([]string{"pairs($t)", "ipairs($t)", "next, $t", "next, $t, nil, $a", "$S:gmatch($p)"}))
		return fmt.Sprintf("for %s, %s in %s do log(%[1]s, %[2]s) %[4]s end", k, v, values, g.loopBody(false, k, v))
	case 7:
		if g.IntN(2) == 0 {
			return "repeat " + g.loopBody(true)
		}
		return g.expand("while fuel % 4 > 0 and ($c) do ") + g.loopBody(false) + " end"
	}
	return g.expand(g.pick(statements))
}

// declare brings variables into scope, and puts their names into a format.
func (g *generator) declare(format string, names ...string) string {
	g.variables = append(g.variables, names...)
	return fmt.Sprintf(format, strings.Join(names, ", "))
}

func escape(text string) string { return strings.ReplaceAll(text, "%", "%%") }
