package linearize

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file has the model's commands, with only the options that the mixes use. Replies are texts, as
// formatReply makes them.

const (
	ok         = "OK"
	null       = "nil"
	wrongType  = "WRONGTYPE"
	noSuchKey  = "ERR no such key"
	notInteger = "ERR value is not an integer"
	impossible = "no reply" // that a server could give
)

// kindOf has the type of each command on one key of one type.
var kindOf = func() map[string]string {
	kinds := map[string]string{}
	for kind, names := range map[string]string{
		"string": "GET STRLEN GETSET GETDEL CAS INCR INCRBY APPEND",
		"hash":   "HSET HINCRBY HDEL HGET HMGET HLEN HVALS",
		"list":   "RPUSH LPUSH LPOP LTRIM LLEN LRANGE",
		"set":    "SADD SREM SPOP SISMEMBER SCARD SMEMBERS",
		"zset":   "ZADD ZINCRBY ZREM ZPOPMIN ZSCORE ZCARD ZRANGE",
		"stream": "XADD XDEL XTRIM XACK XLEN XRANGE",
	} {
		for name := range strings.FieldsSeq(names) {
			kinds[name] = kind
		}
	}
	return kinds
}()

// run applies a command, and returns its reply. A blocking command takes effect as if it did not block.
func (e *execution) run(command ...string) string {
	name, args := command[0], command[1:]
	kind := kindOf[name]
	if kind == "" {
		return e.runOnKeys(name, args)
	}
	old := e.get(args[0])
	if old.kind != "" && old.kind != kind {
		return wrongType
	}
	v, run := old, e.runOnCollection
	if kind == "string" {
		run = e.runOnString
	}
	v.kind, old.kind = kind, kind
	reply := run(&v, name, args[1:])
	if v.head != old.head || !slices.Equal(v.elements, old.elements) {
		e.put(args[0], v)
	}
	return reply
}

func (e *execution) runOnString(v *value, name string, args []string) string {
	old := cmp.Or(v.text, null)
	switch name {
	case "GETSET":
		*v = newString(args[0])
	case "GETDEL":
		if old != null {
			*v = value{}
		}
	case "CAS":
		if old == args[0] {
			*v = newString(args[1])
		}
	case "INCR":
		return e.runOnString(v, "INCRBY", []string{"1"})
	case "INCRBY":
		n, err := strconv.Atoi(cmp.Or(v.text, "0"))
		if err != nil {
			return notInteger
		}
		v.text = strconv.Itoa(n + number(args[0]))
		return v.text
	case "APPEND", "STRLEN":
		v.text += strings.Join(args, "")
		return strconv.Itoa(len(v.text) + strings.Count(v.text, ellipsis)*(e.op.target.LargeBytes-len(ellipsis)))
	}
	return old
}

func (e *execution) runOnCollection(v *value, name string, args []string) string {
	had, observed := len(v.elements), e.observed
	switch name {
	case "HLEN", "LLEN", "SCARD", "ZCARD", "XLEN":
		return strconv.Itoa(had)
	case "LRANGE", "SMEMBERS", "ZRANGE":
		return array(v.names()...)
	case "HVALS":
		return array(sorted(each(v.elements, func(e element) string { return e.value }))...)
	case "XRANGE":
		return array(each(v.elements, element.entry)...)
	case "HGET", "ZSCORE":
		return v.lookup(args[0])
	case "HMGET":
		return array(each(args, v.lookup)...)
	case "SISMEMBER":
		return count(v.find(args[0]) >= 0)
	case "HSET":
		for pair := range slices.Chunk(args, 2) {
			v.set(pair[0], pair[1])
		}
	case "ZADD":
		for pair := range slices.Chunk(args, 2) {
			v.set(pair[1], pair[0])
		}
	case "SADD":
		for _, member := range args {
			v.set(member, "")
		}
	case "HINCRBY":
		return v.increment(args[0], args[1])
	case "ZINCRBY":
		return v.increment(args[1], args[0])
	case "HDEL", "SREM", "ZREM", "XDEL":
		return count(v.remove(args[0]))
	case "SPOP":
		if had == 0 {
			return null
		} else if !v.remove(observed) {
			return impossible
		}
		return observed
	case "RPUSH":
		v.splice(had, had, each(args, func(name string) element { return element{name: name} })...)
		return strconv.Itoa(len(v.elements))
	case "LPUSH":
		v.splice(0, 0, element{name: args[0]})
		return strconv.Itoa(had + 1)
	case "LPOP":
		return cmp.Or(v.pop().name, null)
	case "LTRIM":
		v.splice(0, min(had, number(args[0])))
		return ok
	case "ZPOPMIN":
		if first := v.pop(); had > 0 {
			return array(first.name, first.value)
		}
		return array()
	case "XADD":
		if slices.Compare(each(strings.Split(observed, "-"), number), each(strings.Split(v.text, "-"), number)) <= 0 {
			return impossible
		}
		v.text = observed
		v.splice(had, had, element{name: observed, value: array(args[1:]...)})
		return observed
	case "XTRIM":
		v.splice(0, max(0, had-number(args[1])))
		return strconv.Itoa(had - len(v.elements))
	case "XACK":
		at := v.find(args[1])
		if at < 0 || !v.elements[at].delivered || v.elements[at].acked {
			return "0"
		}
		v.change(at).acked = true
		return "1"
	}
	return strconv.Itoa(len(v.elements) - had)
}

// runOnKeys runs the commands that take keys of any type.
func (e *execution) runOnKeys(name string, args []string) string {
	switch key := args[0]; name {
	case "SELECT":
		e.session().db = number(args[0])
	case "WATCH":
		e.session().watches[e.index(key)] = true
	case "TYPE":
		return cmp.Or(e.get(key).kind, "none")
	case "SLOW":
		e.took += milliseconds(args[1])
	case "CLIENT": // PAUSE
		e.pausedUntil = max(e.pausedUntil, e.began+milliseconds(args[1]))
	case "LIMIT":
		n := e.run("INCR", key)
		if n == "1" {
			e.run("PEXPIRE", key, args[1])
		}
		return n
	case "SET":
		if len(args) > 2 && args[2] == "NX" { // PX
			if e.get(key).kind != "" {
				return null
			}
			return e.run("PSETEX", key, args[4], args[1])
		}
		if len(args) > 2 && e.get(key).text != args[3] { // IFEQ
			return null
		}
		e.put(key, newString(args[1]))
	case "MSET":
		for pair := range slices.Chunk(args, 2) {
			e.put(pair[0], newString(pair[1]))
		}
	case "SETNX", "MSETNX":
		return count(e.run("EXISTS", key, args[len(args)-2]) == "0" && e.runOnKeys("MSET", args) == ok)
	case "SETEX", "PSETEX":
		e.put(key, newString(args[2]))
		e.run(strings.Replace(name, "SETEX", "EXPIRE", 1), key, args[1])
	case "EXPIRE", "PEXPIRE", "PERSIST":
		return count(e.changeExpiry(name, args))
	case "HPEXPIRE": // of a hash's only field, with which the key expires
		return array(count(e.changeExpiry("PEXPIRE", args)))
	case "TTL":
		if e.get(key).kind == "" {
			return "-2"
		}
		return strconv.Itoa(cmp.Or(e.get(key).ttl, -1))
	case "PTTL":
		return e.timeLeft(key)
	case "MGET":
		return array(each(args, func(key string) string { return strings.Replace(e.run("GET", key), wrongType, null, 1) })...)
	case "EXISTS", "DEL":
		found := slices.DeleteFunc(slices.Clone(args), func(key string) bool { return e.get(key).kind == "" })
		if name == "DEL" {
			for _, key := range found {
				e.put(key, value{})
			}
		}
		return strconv.Itoa(len(found))
	case "RENAME":
		if !e.move(key, e.index(args[1])) {
			return noSuchKey
		}
	case "MOVE":
		to := 2*number(args[1]) + e.index(key)%2
		return count(e.keys[to].kind == "" && e.move(key, to))
	default:
		return e.runAcrossCollections(name, args)
	}
	return ok
}

func (e *execution) move(key string, to int) bool {
	v := e.get(key)
	if v.kind != "" {
		e.put(key, value{})
		e.store(to, v)
	}
	return v.kind != ""
}

func (e *execution) changeExpiry(name string, args []string) bool {
	v := e.get(args[0])
	if v.kind == "" || name == "PERSIST" && v.ttl == 0 && v.latest == 0 {
		return false
	}
	v.ttl, v.earliest, v.latest = 0, 0, 0
	switch name {
	case "EXPIRE":
		v.ttl = number(args[1])
	case "PEXPIRE":
		life, margin := milliseconds(args[1]), e.op.target.Skew+time.Millisecond // servers count whole milliseconds
		v.earliest, v.latest = e.began+life-margin, e.op.answered.time+life+margin
	}
	e.put(args[0], v)
	return true
}

// timeLeft is PTTL of a key that has no long expiry.
func (e *execution) timeLeft(key string) string {
	v, left := e.get(key), milliseconds(e.observed)
	switch {
	case v.latest == 0:
		return e.run("TTL", key)
	case left < max(0, v.earliest-e.op.answered.time) || left > v.latest-e.began:
		return impossible
	}
	return e.observed
}

// runAcrossCollections runs the commands that can take several collections. Their mixes have keys of one type.
func (e *execution) runAcrossCollections(name string, args []string) string {
	switch name {
	case "SUNION":
		return array(slices.Compact(sorted(append(e.get(args[0]).names(), e.get(args[1]).names()...)))...)
	case "SINTER", "SDIFF":
		return array(e.filter(args[0], args[1], name == "SINTER")...)
	case "SINTERCARD":
		return strconv.Itoa(len(e.filter(args[1], args[2], true)))
	case "SDIFFSTORE":
		return e.replace(args[0], "SADD", e.filter(args[1], args[2], false))
	case "SMOVE":
		moved := e.run("SREM", args[0], args[2])
		if moved == "1" {
			e.run("SADD", args[1], args[2])
		}
		return moved
	case "SORT":
		return e.replace(args[3], "RPUSH", sorted(e.get(args[0]).names()))
	case "SORT_RO":
		if args[1] == "BY" { // each element names the key b
			return array(each(e.get(args[0]).elements, func(element) string { return e.run("GET", "b") })...)
		}
		return array(sorted(e.get(args[0]).names())...)
	case "LMOVE", "BLMOVE":
		moved := e.run("LPOP", args[0])
		if moved != null {
			e.run("RPUSH", args[1], moved)
		}
		return moved
	case "BLPOP":
		return e.popFirst(args[:len(args)-1], func(e element) string { return e.name })
	case "BZPOPMIN":
		return e.popFirst(args[:len(args)-1], func(e element) string { return e.name + " " + e.value })
	case "LMPOP":
		return e.popFirst(args[1:len(args)-1], func(e element) string { return array(e.name) })
	case "XGROUP":
		e.put(args[1], value{head: head{kind: "stream"}})
		return ok
	case "XREADGROUP":
		return e.deliverEntry(args[len(args)-2])
	case "XREAD":
		keysAndIDs := args[slices.Index(args, "STREAMS")+1:]
		return e.readStreams(keysAndIDs[:len(keysAndIDs)/2])
	}
	panic("the model has no " + name)
}

// filter returns the members of a set that another set has, or those that it lacks.
func (e *execution) filter(key, other string, shared bool) []string {
	return slices.DeleteFunc(e.get(key).names(), func(member string) bool { return e.get(other).find(member) >= 0 != shared })
}

func (e *execution) replace(key, adder string, elements []string) string {
	e.run("DEL", key)
	return e.run(append([]string{adder, key}, elements...)...)
}

func (e *execution) popFirst(keys []string, format func(element) string) string {
	for _, key := range keys {
		if v := e.get(key); v.kind != "" {
			first := v.pop()
			e.put(key, v)
			return array(key, format(first))
		}
	}
	return null
}

func (e *execution) deliverEntry(key string) string {
	v := e.get(key)
	at := slices.IndexFunc(v.elements, func(e element) bool { return !e.delivered })
	if at < 0 {
		return null
	}
	v.change(at).delivered = true
	e.put(key, v)
	return array(array(key, array(v.elements[at].entry())))
}

func (e *execution) readStreams(keys []string) string {
	var streams []string
	for _, key := range keys {
		if len(e.get(key).elements) > 0 {
			streams = append(streams, array(key, e.run("XRANGE", key)))
		}
	}
	if streams == nil {
		return null
	}
	return array(streams...)
}

func count(yes bool) string {
	if yes {
		return "1"
	}
	return "0"
}

func number(text string) int {
	n, _ := strconv.Atoi(text) // a missing element counts as 0
	return n
}

func milliseconds(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }

func array(items ...string) string   { return "[" + strings.Join(items, " ") + "]" }
func sorted(items []string) []string { return slices.Sorted(slices.Values(items)) }

func each[T, U any](items []T, convert func(T) U) []U {
	converted := make([]U, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}
