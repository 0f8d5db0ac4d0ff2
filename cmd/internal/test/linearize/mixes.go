package linearize

import (
	"cmp"
	"slices"
	"strings"
)

// Mix is a set of steps from which clients choose at random. A step uses one connection.
//
//	A, B         two steps
//	A; B         B is sent after the reply to A
//	A | B        a pipeline, which has to run in this order
//	MULTI A & B  a transaction; with EVAL or EVAL_RO, a script
//	a, b         the keys; x and y are the two in an order that each step draws
//	$v, $n       a unique text, and a unique number
//	$m           one of the members m0, m1 and m2
//	$ms, $s      a few round trips, in milliseconds and in seconds
//	$slow        more milliseconds than any $ms
//	$seen        the step's last reply
//	$pad         so many arguments that a collection is split
type Mix struct {
	Name string
	// CrossSlot gives each key a hash tag of its own.
	CrossSlot bool
	// Strict marks a mix that needs the default --pipeline-order.
	Strict bool

	first, steps, last string // first and last run alone
	large              bool   // each $v is long
}

const (
	setA, setBoth = "SET a $v", "SET a $v; SET b $v"
	getA, getBoth = "GET a", "GET a; GET b"

	listA, listBoth = "LRANGE a 0 -1", "LRANGE a 0 -1; LRANGE b 0 -1"
	membersBoth     = "SMEMBERS a; SMEMBERS b"
	inspectA        = "GET a; TTL a; HVALS a; LRANGE a 0 -1"
	inspectBoth     = inspectA + "; GET b; TTL b; HVALS b; LRANGE b 0 -1"

	hashSteps   = "HSET a $m $v, HSET a m0 $v m1 $v, EVAL HSET a $m $v, HDEL a $m, HINCRBY a n 1, HSET a n $n, HGET a $m, HMGET a m0 m1 n, HLEN a, HVALS a"
	listSteps   = "RPUSH a $v, LPUSH a $v, EVAL RPUSH a $v, LPOP a, LTRIM a 1 -1, LLEN a, LRANGE a 0 -1"
	setSteps    = "SADD a $m, SADD a $m $v, SREM a $m, SPOP a, EVAL SREM a m0 & SADD a m1, SISMEMBER a $m, SCARD a, SMEMBERS a"
	zsetSteps   = "ZADD a $n $m, EVAL ZADD a $n $v, ZINCRBY a 1 $m, ZREM a $m, ZPOPMIN a, ZSCORE a $m, ZCARD a, ZRANGE a 0 -1"
	streamSteps = "XADD a * f $v, EVAL XADD a * f $v, XADD a * f $v; XDEL a $seen, XTRIM a MAXLEN 2, XLEN a, XRANGE a - +"
	algebra     = "SMOVE x y $m, MULTI SADD a $m & SADD b $m, EVAL SREM x m0 & SADD y m0, SINTER a b, SUNION a b, SDIFF x y, SINTERCARD 2 a b"
	anything    = "SET x $v, SET x $n, SETEX x $n $v, GET x, GET x, DEL x, SETNX x $v, INCR x, APPEND x $v, GETDEL x, EXPIRE x $n, PERSIST x, TTL x, " +
		"GET x; CAS x $seen $v, WATCH x; GET x; MULTI SET y $v, MSET x $v y $v, EVAL SET x $v & SET y $v, EVAL GET x & SET y $v, " +
		"MULTI GET x & GET y, MGET x y, RENAME x y, HSET x $m $v, HGET x $m, HDEL x $m, RPUSH x $v, LPOP x, LLEN x, TYPE x"
)

var oneKeyMixes = []Mix{
	{Name: "updates", steps: "GETSET a $n, INCR a, SETNX a $n, GETDEL a, EVAL GET a & SET a $n", last: getA},
	{Name: "set-get", first: setA, steps: "SET a $v, GET a", last: getA},
	{Name: "set-append", first: setA, steps: "SET a $v, APPEND a $v, APPEND a $v, GET a", last: getA},
	{Name: "set-ifeq", first: setA, steps: "SET a $v, GET a; SET a $v IFEQ $seen", last: getA},
	{Name: "set-script", first: setA, steps: "SET a $v, EVAL GET a & SET a $v, GET a; CAS a $seen $v, EVAL_RO GET a", last: getA},
	{Name: "set-watch", first: setA, steps: "SET a $v, WATCH a; GET a; MULTI SET a $v", last: getA},
	{Name: "set-incr", first: "SET a $n", steps: "SET a $n, INCR a, INCR a, GET a", last: getA},
	{Name: "set-del", first: setA, steps: "SET a $v, DEL a, GETDEL a, SETNX a $v, GET a", last: getA},
	{Name: "set-ttl", first: setA, steps: "SET a $v, SETEX a $n $v, EXPIRE a $n, PERSIST a, TTL a", last: "GET a; TTL a"},
	{Name: "set-type", steps: "SET a $v, DEL a, DEL a, HSET a $m $v, RPUSH a $v, TYPE a", last: inspectA},
	{Name: "incr-get", steps: "INCR a, GET a", last: getA},
	{Name: "watch", first: setA, steps: "WATCH a; GET a; MULTI SET a $v, APPEND a $v", last: getA},
	{Name: "databases", steps: "SET a $v, GETDEL a, MOVE a 1, SELECT 1; MOVE a 0; GETDEL a; SELECT 0, GET a", last: getA},
	{Name: "expiring-string", steps: "PSETEX a $ms $n, PEXPIRE a $ms, SETNX a $n, INCR a, PERSIST a, GET a, EXISTS a", last: getA},
	{Name: "expiring-script", steps: "PSETEX a $ms $n, PEXPIRE a $ms, SETNX a $n, INCR a, EVAL INCR a, PERSIST a, GET a, EXISTS a", last: getA},
	{Name: "expiring-field", steps: "MULTI HINCRBY a n 1 & HPEXPIRE a $ms FIELDS 1 n, HINCRBY a n 1, EVAL HINCRBY a n 1, HGET a n, HLEN a", last: "HVALS a"},
	{Name: "expiring-hash", steps: "HSET a $m $v, PEXPIRE a $ms, MULTI HINCRBY a n 1 & PEXPIRE a $ms, HLEN a, HVALS a", last: "HVALS a"},
	{Name: "hash", steps: hashSteps + ", DEL a", last: "HVALS a"},
	{Name: "list", steps: listSteps, last: listA},
	{Name: "members", steps: setSteps, last: "SMEMBERS a"},
	{Name: "zset", steps: zsetSteps, last: "ZRANGE a 0 -1"},
	{Name: "stream", steps: streamSteps, last: "XRANGE a - +"},
	{
		Name: "stream-group", first: "XGROUP CREATE a g 0 MKSTREAM", last: "XREADGROUP GROUP g c COUNT 1 STREAMS a >",
		steps: "XADD a * f $v, XADD a * f $v; XACK a g $seen, XREADGROUP GROUP g c COUNT 1 STREAMS a >, " +
			"XREADGROUP GROUP g c COUNT 1 BLOCK $ms STREAMS a >, XREAD BLOCK $ms STREAMS a 0",
	},
	{Name: "large-string", large: true, first: setA, steps: "SET a $v, APPEND a $v, EVAL GETSET a $v, EXPIRE a $n, GET a, STRLEN a", last: "GET a; TTL a"},
	{Name: "large-hash", large: true, first: "HSET a $pad", steps: hashSteps, last: "HVALS a"},
	{Name: "large-list", large: true, first: "RPUSH a $pad", steps: listSteps, last: listA},
	{Name: "large-members", large: true, first: "SADD a $pad", steps: setSteps, last: "SMEMBERS a"},
	{Name: "large-zset", large: true, first: "ZADD a $pad", steps: zsetSteps, last: "ZRANGE a 0 -1"},
	{Name: "large-stream", large: true, steps: streamSteps, last: "XRANGE a - +"},
	{Name: "blocking-list", steps: "RPUSH a $v, RPUSH a $v $v, BLPOP a $s, BLPOP a $s, LPOP a, LLEN a, LRANGE a 0 -1", last: listA},
	{Name: "blocking-burst", steps: "RPUSH a $v $v $v; LRANGE a 0 -1; LRANGE a 0 -1; LPOP a, BLPOP a $s, BLPOP a $s, BLPOP a $s, BLPOP a $s", last: listA},
	{Name: "blocking-zset", steps: "ZADD a $n $v, ZADD a $n $v $n $m, BZPOPMIN a $s, BZPOPMIN a $s, ZPOPMIN a, ZCARD a", last: "ZRANGE a 0 -1"},
	{Name: "pipe-one-key", first: setA, steps: "SET a $v | APPEND a $v | GET a, SET a $v | GET a | SET a $v, EVAL GET a & SET a $v", last: getA},
}

// twoKeyMixes each run in one slot, and across slots. Only the latter can need the strict order.
var twoKeyMixes = []Mix{
	{Name: "set-rename", first: setBoth, steps: "SET x $v, RENAME x y, GET x", last: getBoth},
	{Name: "set-mset", first: setBoth, steps: "SET x $v, MSET a $v b $v, MGET a b", last: getBoth},
	{Name: "write-skew", first: setBoth, steps: "SET x $v, EVAL GET x & SET y $v, GET x", last: getBoth},
	{Name: "halves", first: setBoth, steps: "EVAL SET a $v & SET b $v, MULTI SET a $v & SET b $v, MSET a $v b $v, GET x; GET y", last: getBoth},
	{Name: "rename", first: setA, steps: "SETNX x $v, RENAME x y, GET x; GET y", last: getBoth},
	{Name: "mget", first: setBoth, steps: "MSET a $v b $v, MULTI SET a $v & SET b $v, MSETNX a $v b $v, DEL a b, RENAME x y, MGET a b, EXISTS a b", last: getBoth},
	{Name: "hot-mget", steps: "INCR a, INCR a, INCR a; INCR b, INCR b; INCR a, MGET a b, MGET b a | GET a", last: getBoth},
	{Name: "large-mget", large: true, first: setBoth, steps: "SET x $v, MSET a $v b $v, RENAME x y, MGET a b, GET x | MGET x y | GET y, MGET x y | SET y $v", last: getBoth},
	{Name: "algebra", first: "SADD a m0 m1; SADD b m2", steps: algebra + ", SDIFFSTORE x x y", last: membersBoth},
	{Name: "large-algebra", first: "SADD a m0 m1 $pad; SADD b m2 $pad", steps: algebra, last: membersBoth},
	{Name: "lists", steps: "RPUSH x $v, RPUSH x $v, LMOVE x y LEFT RIGHT, LMPOP 2 x y LEFT, SORT x ALPHA STORE y, SORT_RO x ALPHA, LLEN x; LLEN y", last: listBoth},
	{Name: "sort-get", steps: "MULTI RPUSH a 0 & SET b $v, SORT_RO a BY nosort GET b*", last: listA},
	{Name: "streams", steps: "MULTI XADD a * f $v & XADD b * f $v, XTRIM x MAXLEN 1, XREAD STREAMS a b 0 0", last: "XLEN a; XLEN b"},
	{Name: "blocking-pop", steps: "RPUSH x $v, BLPOP a b $s, LLEN x", last: listBoth},
	{Name: "blocking-move", steps: "RPUSH a $v, BLMOVE a b LEFT RIGHT $s, LPOP b, LLEN x; LLEN y", last: listBoth},
	{Name: "anything", steps: anything, last: inspectBoth},
	{Name: "pipe-job", steps: "HSET a m0 $v | RPUSH b $v, LPOP b; HGET a m0", last: "HGET a m0"},
	{Name: "pipe-chain", steps: "RPUSH a $v | LPOP b | RPUSH a $v | LPOP b | RPUSH a $v | RPUSH a $v, RPUSH b $v, LLEN x; LLEN y", last: listBoth},
	{
		Name: "pipe-joined", first: setBoth, last: getBoth,
		steps: "MULTI SET x $v | APPEND y $v | EVAL GETSET y $v | GET x | MULTI SET y $v | GET y | MSET a $v b $v | APPEND x $v, MGET a b, GET x; GET y",
	},
	{Name: "pipe-two-keys", Strict: true, first: setBoth, steps: "SET a $v | SET b $v, APPEND x $v | GET y, GET b; GET a, GET b | GET a", last: getBoth},
	{
		Name: "pipe-reads", Strict: true, first: setBoth, last: getBoth,
		steps: "SET x $v, SET a $v; SET b $v, GET x | GET y | GET x, GET x | MGET x y | GET y, SET x $v | GET y | APPEND x $v | GET y | SET x $v",
	},
}

// Mixes returns all mixes but the [WaitingMixes] and [FaultMixes].
func Mixes() []Mix {
	all := slices.Clone(oneKeyMixes)
	for _, m := range twoKeyMixes {
		slot, cross := m, m
		slot.Name, slot.Strict = m.Name+"-slot", false
		cross.Name, cross.CrossSlot = m.Name+"-cross", true
		all = append(all, slot, cross)
	}
	return all
}

// WaitingMixes returns the mixes in which commands with a short TTL wait for longer than that. SLOW keeps its script busy for
// some milliseconds, and LIMIT is the script of a rate limiter. A pause holds up all other histories too.
func WaitingMixes() []Mix {
	const (
		lock    = "SET a $v NX PX $ms; PTTL a, SET a $v NX PX $ms; GET a, EVAL SET a $v NX PX $ms, MULTI SET a $v NX PX $ms & PTTL a, GET a"
		limiter = "LIMIT a $ms; PTTL a, LIMIT a $ms; LIMIT a $ms, MULTI INCR a & PEXPIRE a $ms; INCR a, INCR a | PEXPIRE a $ms | PTTL a, GET a"
		pause   = "CLIENT PAUSE $slow WRITE; "
		slow    = "EVAL SLOW a $slow & INCR a"
		last    = "GET a; PTTL a"
	)
	return []Mix{
		{Name: "slow-lock", steps: "SET a $v; EVAL SLOW a $slow & GETDEL a, " + lock, last: last},
		{Name: "slow-limiter", steps: slow + ", " + limiter, last: last},
		{Name: "slow-script", steps: slow + ", EVAL INCR a & PEXPIRE a $ms; GET a; PTTL a, EVAL INCR a & PEXPIRE a $ms; INCR a, PTTL a", last: last},
		{Name: "slow-renewal", steps: "PSETEX a $ms $n; EVAL INCR a & SLOW a $slow & PERSIST a, PSETEX a $ms $n, INCR a; PEXPIRE a $ms, GET a, PTTL a", last: last},
		{Name: "slow-pipeline", steps: slow + " | PEXPIRE a $ms | PTTL a, INCR a | " + slow + " | LIMIT a $ms | PEXPIRE a $ms, LIMIT a $ms, INCR a, GET a", last: last},
		{Name: "paused-lock", steps: pause + "SET a $v NX PX $ms; PTTL a, " + lock, last: last},
		{Name: "paused-limiter", steps: pause + "LIMIT a $ms; PTTL a, " + limiter, last: last},
	}
}

// FaultMixes returns the mixes for a failing server. The model can run their writes without knowing the replies, and they
// keep no state in a connection.
func FaultMixes() []Mix {
	const (
		numbers   = "SET a $n; SET b $n"
		transfers = "MULTI INCRBY x 7 & INCRBY y -7, MULTI GET x & SET y $n, MULTI DEL x & INCR y, SET x $n, MULTI GET a & GET b"
		pipelines = "INCRBY x 7 | INCRBY y 7 | GET x, SET x $n | MULTI INCR x & INCR y, MSET a $n b $n | EVAL INCR y, GET x | GET y"
	)
	return []Mix{
		{Name: "set", first: setA, steps: "SET a $v, SET a $v, GET a", last: getA},
		{Name: "counter", first: "SET a $n", steps: "SET a $n, INCRBY a 7, INCRBY a 7, DEL a, GET a", last: getA},
		{Name: "list", first: "RPUSH a $v $v $v", steps: "RPUSH a $v, LPUSH a $v, LPOP a, LPOP a, LRANGE a 0 -1", last: listA},
		{Name: "hash", steps: "HSET a $m $v, HDEL a $m, HINCRBY a n 7, HSET a n $n, DEL a, HVALS a", last: "HVALS a"},
		{Name: "mset", first: numbers, steps: "MSET a $n b $n, MSET a $n b $n, INCR x, DEL a b, MGET a b", last: getBoth},
		{Name: "multi", first: numbers, steps: transfers, last: getBoth},
		{Name: "multi-cross", CrossSlot: true, first: numbers, steps: transfers, last: getBoth},
		{Name: "script-one-write", first: "SET a $n", steps: "EVAL INCRBY a 7, EVAL GET a & SET a $n, SET a $n, EVAL_RO GET a", last: getA},
		{Name: "script-writes", first: numbers, steps: "EVAL INCRBY x 7 & INCRBY y -7, EVAL GETSET x $n & DEL y, SET x $n, MGET a b", last: getBoth},
		{Name: "pipe-list", steps: "RPUSH a $v | RPUSH a $v | LPOP a, HSET b $m $v | RPUSH a $v, LPOP a | HVALS b, LRANGE a 0 -1", last: listA + "; HVALS b"},
		{Name: "pipe", first: numbers, steps: pipelines, last: getBoth},
		{Name: "pipe-cross", CrossSlot: true, Strict: true, first: numbers, steps: pipelines, last: getBoth},
	}
}

// FitsCluster reports whether Redis Cluster would take the commands of the mix.
func (m Mix) FitsCluster() bool {
	return !m.CrossSlot && !strings.Contains(m.steps, "SELECT") && !strings.Contains(m.steps, "b*")
}

// ForRedis returns the mix without what Redis itself does not order: its HLEN counts an expired field until that is collected.
func (m Mix) ForRedis() Mix {
	if strings.Contains(m.steps, "HPEXPIRE") {
		m.steps = strings.ReplaceAll(m.steps, ", HLEN a", "")
	}
	return m
}

// Commands returns the names of the commands that race, without those inside transactions and scripts.
func (m Mix) Commands() []string {
	return each(parseRequests(m.steps), func(r request) string { return cmp.Or(r.wrapper, r.commands[0][0]) })
}

var readCommands = strings.Fields(`GET STRLEN TTL PTTL TYPE MGET EXISTS HGET HMGET HLEN HVALS LLEN LRANGE SORT_RO SISMEMBER SCARD SMEMBERS
	SINTER SUNION SDIFF SINTERCARD ZSCORE ZCARD ZRANGE XLEN XRANGE XREAD`)

// request is what has to take effect at one moment: a command, a transaction or a script.
type request struct {
	wrapper  string // MULTI, EVAL, EVAL_RO, or none
	commands [][]string
}

func parseRequest(text string) (r request) {
	if word, rest, _ := strings.Cut(strings.TrimSpace(text), " "); word == "MULTI" || strings.HasPrefix(word, "EVAL") {
		r.wrapper, text = word, rest
	}
	for command := range strings.SplitSeq(text, "&") {
		r.commands = append(r.commands, strings.Fields(command))
	}
	return r
}

func parseRequests(steps string) (all []request) {
	for text := range strings.FieldsFuncSeq(steps, func(r rune) bool { return strings.ContainsRune(",;|", r) }) {
		all = append(all, parseRequest(text))
	}
	return all
}

func (r request) mayWrite() bool {
	return slices.ContainsFunc(r.commands, func(args []string) bool { return !slices.Contains(readCommands, args[0]) })
}

func (r request) usesKey(key string) bool {
	return slices.ContainsFunc(r.commands, func(args []string) bool { return slices.Contains(args, key) })
}

func (r request) String() string {
	var commands []string
	for _, args := range r.commands {
		commands = append(commands, strings.Join(args, " "))
	}
	return strings.TrimSpace(r.wrapper + " " + strings.Join(commands, " & "))
}
