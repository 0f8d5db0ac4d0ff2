package psync

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// key is a key of the source.
type key struct {
	db   int
	name string
}

// Expiries are Unix milliseconds, or one of these.
const (
	// noExpiry is that of a key that never expires, or is known not to exist.
	noExpiry int64 = math.MaxInt64
	// unknownExpiry is that of a key that may have expired.
	unknownExpiry int64 = 1
	// sameExpiry, in a write, leaves the expiry as it is.
	sameExpiry int64 = 0
)

// dependence says on which earlier values the result of a write depends.
type dependence int

const (
	onAllKeys  dependence = iota // INCR, SUNIONSTORE
	onNothing                    // SET, DEL
	onFirstKey                   // each key on itself and the first: LMOVE
	asFirstKey                   // the second key gets the first one's value and expiry: RENAME
)

// write is a command for the target, and what it does to keys.
type write struct {
	command
	keys    []key
	depends dependence
	expiry  int64

	// inexact means that the target's result may differ from the source's: the command was not
	// sent, has failed, or counts time from now.
	inexact bool
	// recopied means that it is no command of the source, but replaces a key in doubt.
	recopied bool
	// mayBeginField means that HINCRBY has answered its increment, as if the field had been missing.
	mayBeginField bool
}

// describeWrite returns the write of a command whose keys are known. The source passes on only
// commands that have succeeded, so conditions such as NX are dropped.
func describeWrite(c command, names [][]byte) write {
	w := write{command: c}
	for _, name := range names {
		w.keys = append(w.keys, key{c.db, string(name)})
	}
	if len(c.args) < 2 || len(w.keys) == 0 {
		return w
	}
	switch c.name {
	case "del", "unlink", "mset", "delex": // a DELEX with a condition arrives as DEL
		w.depends, w.expiry = onNothing, noExpiry
	case "set":
		w.describeSet(3)
	case "msetex":
		w.describeSet(2 + 2*len(w.keys))
	case "restore":
		w.describeRestore()
	case "pexpireat":
		w.expiry = parseExpiry(w.arg(2), 1)
	case "expireat":
		w.expiry = parseExpiry(w.arg(2), 1000)
	case "persist":
		w.expiry = noExpiry
	case "expire", "pexpire", "setex", "psetex", "getex": // mostly before Redis 7
		w.inexact = true
	case "sort": // BY and GET read keys that it does not name
		w.inexact = true
	case "eval", "evalsha": // before Redis 7
		w.expiry = unknownExpiry
	case "lmove", "rpoplpush", "smove":
		w.depends = onFirstKey
	case "rename", "renamenx":
		w.depends = asFirstKey
	case "move":
		w.depends, w.keys = asFirstKey, append(w.keys, key{parseInt(w.arg(2)), w.keys[0].name})
	case "copy":
		if i := w.findOption(3, "db"); i > 0 {
			w.keys[len(w.keys)-1].db = parseInt(w.arg(i + 1))
		}
		w.depends = asFirstKey
	}
	return w
}

// restrictTo returns what a write means for the chosen databases, and whether it means anything.
// The target cannot repeat a MOVE or COPY that has one end outside them, so its key there is
// copied anew. Messages and function libraries belong to no database.
func (w write) restrictTo(chosen loader.Databases) (write, bool) {
	switch {
	case chosen == nil, w.name == "flushall", w.name == "script":
		return w, true
	case w.name == "function", w.isMessage():
		return w, false
	case w.name == "swapdb":
		return w, chosen.Include(parseInt(w.arg(1))) || chosen.Include(parseInt(w.arg(2)))
	case len(w.keys) == 0 && (chosen.Include(w.db) || w.name == "flushdb" || strings.HasPrefix(w.name, "eval")):
		return w, chosen.Include(w.db)
	case len(w.keys) == 0: // it may be FLUSHALL under another name
		return write{command: command{db: chosen[0], name: w.name}, inexact: true}, true
	}
	inside := slices.DeleteFunc(slices.Clone(w.keys), func(k key) bool { return !chosen.Include(k.db) })
	if len(inside) == 0 || len(inside) == len(w.keys) {
		return w, len(inside) > 0
	}
	return write{command: command{db: inside[0].db, name: w.name}, keys: inside, inexact: true}, true
}

// describeSet describes a SET or MSETEX whose options begin at a position.
func (w *write) describeSet(options int) {
	w.depends, w.expiry = onNothing, noExpiry
	args := slices.Clone(w.args[:min(options, len(w.args))])
	for i := options; i < len(w.args); i++ {
		switch strings.ToLower(string(w.args[i])) {
		case "nx", "xx", "get":
			continue
		case "ifeq", "ifne", "ifdeq", "ifdne":
			i++
			continue
		case "keepttl":
			w.depends, w.expiry = onAllKeys, sameExpiry
		case "pxat":
			w.expiry = parseExpiry(w.arg(i+1), 1)
			args, i = append(args, w.args[i]), min(i+1, len(w.args)-1)
		default:
			w.inexact = true
		}
		args = append(args, w.args[i])
	}
	w.args = args
}

func (w *write) describeRestore() {
	const options = 4
	w.depends, w.expiry = onNothing, noExpiry
	if string(w.arg(2)) != "0" {
		w.expiry, w.inexact = parseExpiry(w.arg(2), 1), w.findOption(options, "absttl") < 0
	}
	if w.findOption(options, "replace") < 0 {
		w.args = append(w.args, []byte("REPLACE"))
	}
}

// renewsFields reports whether a write may keep fields alive that the source has not yet expired.
func (w *write) renewsFields() bool { return w.name == "hpexpireat" || w.name == "hpersist" }

// expiresMember reports whether a write is one of KeyDB's that the target has refused. A DUMP of the
// key would lack the expiry.
func (w *write) expiresMember() bool {
	return w.inexact && len(w.keys) > 0 && strings.Contains(w.name, "expiremember")
}

// missedField reports whether the target's reply shows that a field was not as in the source, where
// the write succeeded: it has expired while the stream lagged.
func (w *write) missedField(reply any) bool {
	if w.name == "hsetex" {
		return reply == int64(0)
	}
	const changed, deleted int64 = 1, 2
	outcomes, _ := reply.([]any)
	return w.renewsFields() && slices.ContainsFunc(outcomes, func(o any) bool { return o != changed && o != deleted })
}

// arg returns an argument, or nil if there are fewer.
func (c command) arg(i int) []byte {
	if i >= len(c.args) {
		return nil
	}
	return c.args[i]
}

// findOption returns the index of an option among the arguments from first on, or -1.
func (c command) findOption(first int, name string) int {
	for i := first; i < len(c.args); i++ {
		if bytes.EqualFold(c.args[i], []byte(name)) {
			return i
		}
	}
	return -1
}

func (c command) size() (bytes int) {
	for _, arg := range c.args {
		bytes += len(arg)
	}
	return bytes
}

// request returns the arguments as the client library takes them.
func (c command) request() []any {
	args := make([]any, len(c.args))
	for i, arg := range c.args {
		args[i] = arg
	}
	return args
}

func parseExpiry(text []byte, unitMillis int64) int64 {
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || n > noExpiry/unitMillis {
		return unknownExpiry
	}
	return max(n*unitMillis, unknownExpiry)
}

// parseInt parses an argument that the source has accepted as a number.
func parseInt(text []byte) int {
	n, _ := strconv.Atoi(string(text))
	return n
}

// isMessage reports whether a command is for subscribers, and stores nothing.
func (c command) isMessage() bool { return c.name == "publish" || c.name == "spublish" }
