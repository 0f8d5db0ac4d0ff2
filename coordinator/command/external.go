package command

// This file runs SUNION, SINTER and SDIFF on sets that are too large to be copied into memory
// ([CrossSlot]): it merges their chunked replies to SMEMBERS, which all have the same order.
// external_sort.go does the like for SORT.

// ErrLargeCopy answers the command Cell where its caller would rather not have a large collection.
const ErrLargeCopy = Fault("ERR the key is too large to be copied")

// External is what a command needs to run in bounded memory. It closes whatever it has returned
// when the command is answered.
type External interface {
	// Ask runs reads, and returns their replies. That for a key of another kind is null.
	Ask(reads []Request) ([]Reply, error)
	// Open runs reads whose replies are arrays.
	Open(reads []Request) ([]Chunked, error)
	// Spool returns an empty array, or set.
	Spool(isSet bool) Spool
}

// Spool is an aggregate reply that waits on disk.
type Spool interface {
	Chunked
	Add(Reply) error
	// Flush moves what is still in memory to the disk.
	Flush()
}

// RunsExternally reports whether RunExternally takes the command.
func (c *Command) RunsExternally(args [][]byte) bool {
	return c.ExternalHandler != nil && c.OnlyReads(args)
}

// RunExternally carries out a command, whose words are valid, in bounded memory. It returns nil
// and no error where the command has to run as usual.
func (w *Env) RunExternally(cmd *Command, words Request, x External) (Spool, error) {
	return cmd.ExternalHandler(w, words, x)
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
func (w *Env) NewLookups(db uint8) Lookups { return Lookups{env: w, db: db} }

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
