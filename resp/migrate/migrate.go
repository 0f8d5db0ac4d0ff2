package migrate

import (
	"bytes"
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
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb"
)

// MIGRATE is a transaction: while keys are in transit, their slots are locked, and writers
// wait. A plain SET does not wait if another owner takes it, so a key is deleted only if it is
// unchanged; else it is sent again. Keys that are too large or too many for that are sent ahead,
// without locks. The transaction then sends those that have changed since, and deletes all.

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
	// maxResent is how often keys are sent again because they have changed meanwhile.
	maxResent = 20

	errMigrateKeys    = command.Fault("ERR When using MIGRATE KEYS option, the key argument must be set to the empty string")
	errMigrateChanges = command.Fault("ERR other clients keep changing a key while it is being migrated: it is still here, and the target instance has an older value")
	errMigrateGone    = command.Fault("ERR a key was deleted here while it was being migrated: the target instance still has it")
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

	target  *target
	sent    map[string]sentKey
	refused error // the target's first error reply for a key
	broken  error // why the connection to the target is unusable
}

// sentKey is what is known of a key that has been read for the target.
type sentKey struct {
	state    []byte // the reply to [command.Watch] at that time
	onTarget bool   // the target has accepted some value of it
	accepted bool   // that is the value of this state, and the key has not been seen to change
}

// group is keys that are read and sent together.
type group struct {
	keys [][]byte
	size int64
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
	m := &migration{c: c, keys: args[3:4], sent: map[string]sentKey{}, inScript: c.Keys.Txn() != nil}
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
			m.keys, i = distinct(args[i+1:]), len(args)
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

// distinct returns keys without repetitions, in their order.
func distinct(keys [][]byte) [][]byte {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(keys), func(k []byte) bool {
		isRepeated := seen[string(k)]
		seen[string(k)] = true
		return isRepeated
	})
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
		Run: run, FindKeys: migrateKeys, AloneInMulti: true,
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
	if err := command.CheckMemory(c.Keys.Env.RequestMemory, budget.PerCall*len(m.keys)); err != nil {
		return err
	}
	sizes, err := m.askEach(m.keys, "memory", "usage")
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
	switch err := m.moveKeys(); {
	case err != nil:
		return err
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

// moveKeys sends the keys, and deletes those that the target has accepted. After an error no key has been deleted.
func (m *migration) moveKeys() error {
	var slots []uint16
	for _, k := range m.keys {
		slots = append(slots, ring.Slot(k))
	}
	for range 1 + maxResent {
		sentAhead, err := m.sendAhead()
		if err != nil || sentAhead && m.copies && len(m.keys) == 1 { // any state of a single key is a snapshot
			return err
		}
		if err := m.c.Pipeline().Transact(m.c.Context, txn.Options{Slots: slots}, m.sendRestAndDelete); err != command.ErrChanged {
			return err
		}
	}
	return errMigrateChanges
}

// sendAhead sends the keys without locks if that would take too long with them, and reports whether it has.
func (m *migration) sendAhead() (bool, error) {
	groups, err := m.unsentGroups()
	if err != nil || m.maySendUnderLocks(groups) {
		return false, err
	}
	return true, m.sendGroups(groups)
}

// sendRestAndDelete is the body of the transaction.
func (m *migration) sendRestAndDelete(*txn.Txn) error {
	groups, err := m.unsentGroups()
	if err != nil {
		return err
	}
	if !m.maySendUnderLocks(groups) {
		return command.ErrChanged
	}
	if err := m.sendGroups(groups); err != nil || m.copies {
		return err
	}
	_, err = m.c.Ask(m.deletes()...)
	return err
}

// maySendUnderLocks reports whether groups are soon sent. A script has its locks in any case.
func (m *migration) maySendUnderLocks(groups []group) bool {
	return m.inScript || len(groups) == 0 || len(groups) == 1 && groups[0].size <= maxLockedBytes
}

// unsentGroups returns the keys that have not been sent as they are now, in groups.
func (m *migration) unsentGroups() (groups []group, _ error) {
	keys, err := m.unsentKeys()
	if err != nil || m.broken != nil {
		return nil, err
	}
	sizes, err := m.askEach(keys, "memory", "usage")
	if err != nil {
		return nil, err
	}
	for i, k := range keys {
		if n := len(groups); n == 0 || len(groups[n-1].keys) == maxMigrated || groups[n-1].size+sizes[i].Int() > maxLockedBytes {
			groups = append(groups, group{})
		}
		last := &groups[len(groups)-1]
		last.keys, last.size = append(last.keys, k), last.size+sizes[i].Int()
	}
	return groups, nil
}

// unsentKeys returns the keys that are new or have changed, and notes that the target lacks their values.
func (m *migration) unsentKeys() (keys [][]byte, _ error) {
	states, err := m.askEach(m.keys, command.Watch)
	if err != nil {
		return nil, err
	}
	for i, k := range m.keys {
		if was := m.sent[string(k)]; was.state == nil || !bytes.Equal(was.state, states[i].Bytes()) {
			keys, m.sent[string(k)] = append(keys, k), sentKey{onTarget: was.onTarget}
		}
	}
	return keys, nil
}

// askEach runs a command for each key, which is its last argument.
func (m *migration) askEach(keys [][]byte, words ...string) ([]command.Reply, error) {
	reads := make([][][]byte, len(keys))
	for i, k := range keys {
		for _, word := range words {
			reads[i] = append(reads[i], []byte(word))
		}
		reads[i] = append(reads[i], k)
	}
	return m.c.Ask(reads...)
}

// sendGroups reads and sends one group after the other, until the connection breaks.
func (m *migration) sendGroups(groups []group) error {
	for i := 0; i < len(groups) && m.broken == nil; i++ {
		var reads [][][]byte
		for _, k := range groups[i].keys {
			for _, name := range []string{command.Watch, "ddump", "pttl"} {
				reads = append(reads, [][]byte{[]byte(name), k})
			}
		}
		values, err := m.c.Ask(reads...)
		if err != nil {
			return err
		}
		m.sendKeys(groups[i].keys, values)
	}
	return nil
}

// sendKeys sends keys to the target. values has each key's state, dump and TTL.
func (m *migration) sendKeys(keys [][]byte, values []command.Reply) {
	var transfers []transfer
	for i, k := range keys {
		state, value, ttl := append([]byte{}, values[3*i].Bytes()...), &values[3*i+1], values[3*i+2].Int()
		onTarget := m.sent[string(k)].onTarget
		m.sent[string(k)] = sentKey{state: state, onTarget: onTarget}
		if value.IsNull() || ttl == -2 { // it has expired
			if onTarget && m.refused == nil { // it stays on the target: another MIGRATE may have moved it there
				m.refused = errMigrateGone
			}
			continue
		}
		transfers = append(transfers, transfer{key: k, state: state, payload: value.Bytes(), ttl: max(ttl, 0)})
	}
	for _, t := range m.restoreAll(transfers) {
		m.sent[string(t.key)] = sentKey{state: t.state, onTarget: true, accepted: true}
	}
}

// deletes returns the commands that delete the keys which the target has accepted.
func (m *migration) deletes() (commands [][][]byte) {
	for _, k := range m.keys {
		sent := m.sent[string(k)]
		if !sent.accepted {
			continue
		}
		if !m.inScript { // a script cannot resend: a SET that it has not seen is ordered after it
			commands = append(commands, [][]byte{[]byte(command.Unchanged), k, sent.state})
		}
		commands = append(commands, [][]byte{[]byte("del"), k})
	}
	return commands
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
		if m.replaces || m.sent[string(t.key)].onTarget { // the transaction may be retried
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
