package migrate

import (
	"cmp"
	"context"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb"
)

// MIGRATE is a transaction: while keys are in transit, their slots are locked, and writers
// wait. A plain SET does not wait if another owner takes it, so a key is deleted only if it is
// unchanged; else it is sent again. A large key is sent without locks, and only its deletion is
// a transaction.

const (
	// maxTransfer is how long a group of keys may be in transit while their slots are locked.
	maxTransfer = 20 * time.Second
	// maxMigrated is the most keys in a group.
	maxMigrated = 256
	// maxLockedBytes is the most bytes in a group: reading more may outlast the lease of a slot
	// lock.
	maxLockedBytes = 8 << 20
	// migrateTimeout is what Redis takes for a timeout of 0 or less.
	migrateTimeout = time.Second
	// maxResent is how often a group is sent again because its keys have changed meanwhile.
	maxResent = 20

	errMigrateKeys    = command.Fault("ERR When using MIGRATE KEYS option, the key argument must be set to the empty string")
	errMigrateChanges = command.Fault("ERR others change a key again and again while it is under way: it is still here, and the target instance has an older value")
	errMigrateGone    = command.Fault("ERR a key was deleted here while it was under way: the target instance still has it")
	errMigrateWithin  = command.Fault("ERR the target is a node of this cluster, which has the keys already: nothing was done")
	errMigrateScripts = command.Fault("ERR in a script MIGRATE needs REPLACE, as a script may run several times: nothing was done")
)

// migration is one MIGRATE.
type migration struct {
	c        *dispatch.Caller
	keys     [][]byte
	db       int64 // of the target
	timeout  time.Duration
	copies   bool // the keys stay here
	replaces bool
	inScript bool
	auth     [][]byte // the arguments of AUTH; none: it is not needed

	target   *target
	onTarget map[string]bool // keys of the current group that the target has
	refused  error           // the target's first error reply for a key
	broken   error           // why the connection to the target is unusable
}

// migrateKeys returns where MIGRATE's keys are: there is one, unless KEYS is among the options.
func migrateKeys(args [][]byte) (first, last int) {
	for i := 6; i < len(args); i++ {
		switch {
		case command.Is(args[i], "KEYS") && len(args[3]) > 0:
			return 1, 0 // an error
		case command.Is(args[i], "KEYS"):
			return i + 1, len(args) - 1
		case command.Is(args[i], "AUTH"):
			i++
		case command.Is(args[i], "AUTH2"):
			i += 2
		}
	}
	return 3, 3
}

func parseMigrate(c *dispatch.Caller, args [][]byte) (*migration, error) {
	m := &migration{c: c, keys: args[3:4], onTarget: map[string]bool{}, inScript: c.Keys.Txn() != nil}
	for i := 6; i < len(args); i++ {
		left := len(args) - 1 - i
		switch {
		case command.Is(args[i], "COPY"):
			m.copies = true
		case command.Is(args[i], "REPLACE"):
			m.replaces = true
		case command.Is(args[i], "AUTH") && left >= 1:
			m.auth = args[i+1 : i+2]
			i++
		case command.Is(args[i], "AUTH2") && left >= 2:
			m.auth = args[i+1 : i+3]
			i += 2
		case command.Is(args[i], "KEYS") && len(args[3]) > 0:
			return nil, errMigrateKeys
		case command.Is(args[i], "KEYS"):
			m.keys, i = args[i+1:], len(args)
		default:
			return nil, command.ErrSyntax
		}
	}
	timeout, err := command.ParseInt(args[5])
	if err == nil {
		m.db, err = command.ParseInt(args[4])
	}
	if m.timeout = time.Duration(min(timeout, math.MaxInt32)) * time.Millisecond; timeout <= 0 {
		m.timeout = migrateTimeout
	}
	return m, err
}

// Dialer connects to another server.
type Dialer func(ctx context.Context, addr string) (net.Conn, error)

// Command returns the row of MIGRATE.
func Command(dial Dialer) dispatch.Command {
	run := func(c *dispatch.Caller, args [][]byte) any { return migrate(c, dial, args) }
	return dispatch.Command{
		Spec: spec.Spec{
			Name: "migrate", Group: "generic", Since: "2.6.0", Arity: -6, Flags: "write", ACL: "keyspace dangerous",
			Tips: "nondeterministic_output",
			Syntax: "host port:int key_or_empty_string=(key | empty_string='') destination-db:int " +
				"timeout:int [COPY]@3.0.0 [REPLACE]@3.0.0 authentication=[[AUTH password]@4.0.7 | " +
				"[AUTH2 (username password)]@6.0.0] [KEYS key...]@3.0.6",
			Keys: spec.Keys{
				spec.Key(3, "RW access delete"),
				spec.KeysAfter("KEYS", -2, 0, "RW access delete incomplete"),
			},
			Summary: "Send keys to another server", Cost: spec.ValueSize,
			Differs: "in a script only with REPLACE, as scripts may be rerun",
		},
		Run: run, FindKeys: migrateKeys,
	}
}

func migrate(c *dispatch.Caller, dial Dialer, args [][]byte) any {
	m, err := parseMigrate(c, args)
	switch {
	case err != nil:
		return err
	case m.inScript && !m.replaces:
		return errMigrateScripts
	}
	if m.inScript {
		if err := c.Keys.Txn().Validate(); err != nil {
			return err
		}
	}
	usage := make([][][]byte, len(m.keys))
	for i, k := range m.keys {
		usage[i] = [][]byte{[]byte("memory"), []byte("usage"), k}
	}
	sizes, err := c.Ask(usage...)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(sizes, func(r command.Reply) bool { return !r.IsNull() }) {
		return proto.Simple("NOKEY")
	}
	if m.target, err = connect(c.Context, c.Server, dial, args[1], args[2], m.timeout); err != nil {
		return err
	}
	defer m.target.close()
	if err := m.handshake(); err != nil {
		return err
	}
	for most, again := 1, 0; len(m.keys) > 0 && m.broken == nil; {
		n, size := 1, sizes[0].Int()
		for ; n < min(most, len(m.keys)) && size+sizes[n].Int() <= maxLockedBytes; n++ {
			size += sizes[n].Int()
		}
		switch err := m.moveKeys(m.keys[:n], size <= maxLockedBytes || m.inScript); {
		case err == command.ErrChanged && again < maxResent:
			again++
			most = (n + 1) / 2
			continue
		case err == command.ErrChanged:
			return errMigrateChanges
		case err != nil:
			return err
		}
		for _, k := range m.keys[:n] {
			delete(m.onTarget, string(k))
		}
		m.keys, sizes, again, most = m.keys[n:], sizes[n:], 0, min(4*n, maxMigrated)
	}
	switch {
	case m.refused != nil:
		return m.refused
	case m.broken != nil:
		return m.broken
	}
	return proto.OK
}

// handshake authenticates, selects the database, and makes sure that the target is not a node
// of this cluster: its RESTORE would wait for the locks that this MIGRATE holds.
func (m *migration) handshake() error {
	if len(m.auth) > 0 {
		m.target.queueCommand(append([][]byte{[]byte("AUTH")}, m.auth...)...)
	}
	m.target.queueCommand([]byte("SELECT"), strconv.AppendInt(nil, m.db, 10))
	refused, err := m.target.send(true)
	for _, r := range refused {
		if err == nil {
			err = r
		}
	}
	if err != nil {
		return err
	}
	id, err := m.target.clusterID()
	if t := m.c.Server.Cluster.Slots(); err == nil && t != nil && t.FindNode(id) >= 0 {
		return errMigrateWithin
	}
	return err
}

// moveKeys moves a group of keys. With locked, their slots are locked during the transfer.
// After an error no key has been deleted.
func (m *migration) moveKeys(keys [][]byte, locked bool) (err error) {
	var reads [][][]byte
	var slots []uint16
	for _, k := range keys {
		for _, name := range []string{command.Watch, m.dumpCommand(), "pttl"} {
			reads = append(reads, [][]byte{[]byte(name), k})
		}
		slots = append(slots, ring.Slot(k))
	}
	slices.Sort(slots)
	slots = slices.Compact(slots)
	var values []command.Reply
	transact := func(body func(*txn.Txn) error) error {
		return m.c.Pipeline().Transact(m.c.Context, txn.Options{Slots: slots}, body)
	}
	if locked {
		err = transact(func(*txn.Txn) error {
			if values, err = m.c.Ask(reads...); err == nil && !m.copies {
				_, err = m.c.Ask(m.sendKeys(keys, values)...)
			}
			return err
		})
	} else if values, err = m.c.Ask(reads...); err == nil && !m.copies {
		deletes := m.sendKeys(keys, values)
		err = transact(func(*txn.Txn) error {
			_, err := m.c.Ask(deletes...)
			return err
		})
	}
	if err == nil && m.copies {
		m.sendKeys(keys, values)
	}
	return err
}

// sendKeys sends keys to the target. values has each key's state, dump and TTL. It returns the
// commands that delete the keys which the target has accepted.
func (m *migration) sendKeys(keys [][]byte, values []command.Reply) (deletes [][][]byte) {
	if m.broken != nil {
		return nil
	}
	var transfers []transfer
	for i, k := range keys {
		state, value, ttl := values[3*i].Bytes(), &values[3*i+1], values[3*i+2].Int()
		if value.IsNull() || ttl == -2 { // it has expired
			if m.onTarget[string(k)] && m.refused == nil { // it stays on the target: another MIGRATE may have moved it there
				m.refused = errMigrateGone
			}
			continue
		}
		transfers = append(transfers, transfer{key: k, state: state, payload: value.Bytes(), ttl: max(ttl, 0)})
	}
	for _, t := range m.restoreAll(transfers) {
		m.onTarget[string(t.key)] = true
		if !m.inScript { // a script cannot resend: a SET that it has not seen is ordered after it
			deletes = append(deletes, [][]byte{[]byte(command.Unchanged), t.key, t.state})
		}
		deletes = append(deletes, [][]byte{[]byte("del"), t.key})
	}
	return deletes
}

// transfer is a key on its way to the target.
type transfer struct {
	key, state, payload []byte
	ttl                 int64 // ms; 0: none
}

// restoreAll sends keys, and returns those that the target has accepted. If it cannot hold siblings, it gets the keys
// that need no merge a second time.
func (m *migration) restoreAll(transfers []transfer) (accepted []transfer) {
	for _, t := range transfers {
		restore := [][]byte{[]byte("RESTORE"), t.key, strconv.AppendInt(nil, t.ttl, 10), t.payload}
		if m.replaces || m.onTarget[string(t.key)] { // the transaction may be retried
			restore = append(restore, []byte("REPLACE"))
		}
		m.target.queueCommand(restore...)
	}
	var refusals []error
	refusals, m.broken = m.target.send(m.c.Keys.Txn() != nil)
	var again []transfer
	for i, err := range refusals {
		t := transfers[i]
		if err == nil {
			accepted = append(accepted, t)
		} else if rdb.HoldsSiblings(t.payload) && isUnknownPayload(err) {
			if t.payload, err = withoutSiblings(t.key, t.payload); err == nil {
				again = append(again, t)
			}
		}
		m.refused = cmp.Or(m.refused, err)
	}
	if len(again) > 0 && m.broken == nil {
		accepted = append(accepted, m.restoreAll(again)...)
	}
	return accepted
}
