package command

// This file has two ways for a handler to read more than the cells of its keys. [External]
// streams keys that are too large to be copied into memory, for the external merges of SUNION,
// SINTER, SDIFF and SORT. [Lookups] reads keys that the command does not name.

// ErrLargeCopy answers a [Cell] request for a large collection, if the caller prefers to run
// its command externally.
const ErrLargeCopy = Fault("ERR the key is too large to be copied")

// External provides the reads and temporary files with which a command runs in bounded memory.
// Once the command is answered, it closes everything that it has returned.
type External interface {
	// Ask runs reads, and returns their replies. A key of the wrong type yields null.
	Ask(reads []Request) ([]Reply, error)
	// Open runs reads whose replies are arrays, and streams the replies.
	Open(reads []Request) ([]Chunked, error)
	// Spool returns an empty array, or set.
	Spool(isSet bool) Spool
}

// Spool is an aggregate reply that is buffered on disk.
type Spool interface {
	Chunked
	Add(Reply) error
	// Flush moves what is still in memory to the disk.
	Flush()
}

// RunsExternally reports whether RunExternally supports the command with these arguments.
func (c *Command) RunsExternally(args [][]byte) bool {
	return c.ExternalHandler != nil && c.OnlyReads(args)
}

// RunExternally runs a command with valid arguments in bounded memory. It returns nil and no
// error if the command has to run in the usual way.
func (env *Env) RunExternally(cmd *Command, req Request, x External) (Spool, error) {
	return cmd.ExternalHandler(env, req, x)
}

// Lookups are reads of keys that a command does not name, such as those of SORT's BY and GET. A
// handler cannot read them itself. It asks Get, and if any answer is Pending it returns without
// writing, and is run again once the Requests have been answered.
type Lookups struct {
	env     *Env
	db      uint8
	found   map[lookup]Reply
	pending []lookup
}

// lookup is a string key, or a field of a hash.
type lookup struct{ key, field string }

// NewLookups returns empty lookups in a database.
func (env *Env) NewLookups(db uint8) Lookups { return Lookups{env: env, db: db} }

// Get returns the value of a string key, or of a field of a hash if field is not empty. A value
// that has not been read yet counts as missing, and becomes pending.
func (l *Lookups) Get(key, field string) (value []byte, ok bool) {
	if l.env.CheckKey([]byte(key)) != nil {
		return nil, false // there is no such key
	}
	at := lookup{key, field}
	found, known := l.found[at]
	if !known {
		if l.found == nil {
			l.found = map[lookup]Reply{}
		}
		l.found[at] = Reply{}
		l.pending = append(l.pending, at)
	}
	return found.Bytes(), !found.IsNull()
}

// Pending reports whether Get was asked for a value that has not been read yet.
func (l *Lookups) Pending() bool { return len(l.pending) > 0 }

// Requests returns the reads of the pending values.
func (l *Lookups) Requests() (reads []Request) {
	for _, at := range l.pending {
		args := [][]byte{[]byte("get"), []byte(at.key)}
		if at.field != "" {
			args = [][]byte{[]byte("hget"), []byte(at.key), []byte(at.field)}
		}
		reads = append(reads, Request{l.db, args})
	}
	return reads
}

// Resolve takes the replies to Requests from the front of replies, and returns the rest.
func (l *Lookups) Resolve(replies []Reply) (rest []Reply) {
	for i, at := range l.pending {
		l.found[at] = replies[i]
	}
	rest, l.pending = replies[len(l.pending):], nil
	return rest
}
