package loader

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb"
)

const (
	temporaryPrefix = "dynaring:loading:"
	// temporaryTTL is the time to live of a temporary key. Each piece renews it.
	temporaryTTL   = 2 * time.Minute
	maxBuilds      = 5 // of one key from its first piece
	cleanupTimeout = time.Second
	// bytesPerElement is what an element costs a server beside its own bytes.
	bytesPerElement = 64
)

var errTemporaryChanged = refusal{errors.New("its temporary key has expired, or another client has changed it: try again")}

// temporaryPattern matches what temporaryName returns.
var temporaryPattern = regexp.MustCompile(`^` + temporaryPrefix + `[A-Z2-7]{26,}:[0-9a-z]+$`)

// IsTemporary reports whether a key is one in which a loader builds a large value.
func IsTemporary(key []byte) bool {
	return bytes.HasPrefix(key, []byte(temporaryPrefix)) && temporaryPattern.Match(key)
}

// temporaryName returns an unused name in a hash slot. It searches for one, because not every key
// can be put in a hash tag.
func temporaryName(slot uint16) string {
	prefix := []byte(temporaryPrefix + rand.Text() + ":")
	prefix = slices.Grow(prefix, 16)
	for n := int64(0); ; n++ {
		if name := strconv.AppendInt(prefix, n, 36); ring.Slot(name) == slot {
			return string(name)
		}
	}
}

func (wr *writer) equalsLarge(ctx context.Context, w *write) (bool, error) {
	defer wr.tally.reportLargeKey(w.Name, "")
	var found Digest
	compared := 0
	horizon := wr.comparisonHorizon(w.spool.elements)
	for piece, err := range ReadPieces(ctx, wr.link.conn, w.Name, wr.servers.siblings) {
		if err != nil || piece.Kind != w.spool.kind {
			return false, err
		}
		if !w.spool.hasSiblings && !piece.NeedsMerge() {
			piece = piece.WithoutSiblings()
		}
		found.Add(piece.WithoutExpired(horizon))
		compared += piece.Len()
		wr.tally.reportLargeKey(w.Name, w.spool.share(compared)+" compared")
		wr.link.allowBytes(maxBatchBytes)
	}
	wanted, err := w.spool.digest(horizon)
	return err == nil && found.Sum() == wanted, err
}

// storeLarge builds a collection under a temporary name, and renames it. After a transient error,
// the next attempt resumes.
func (wr *writer) storeLarge(ctx context.Context, w *write) error {
	if err := wr.prepareBuilder(ctx, w); err != nil {
		return err
	}
	b := w.builder
	defer b.report("")
	if b.inPlace != nil {
		return wr.storeInPlace(ctx, w)
	}
	again := b.complete
	err := b.build(ctx)
	if err == nil {
		b.report("being renamed")
		err = b.rename(ctx, &w.Key, wr.opts.Replace)
	}
	switch {
	case again && errors.Is(err, errTemporaryChanged): // an earlier RENAME may have taken effect
		if same, err := wr.equalsLarge(ctx, w); same || err != nil {
			return err
		}
	case err != nil && (ctx.Err() != nil || !IsTransient(err)):
		wr.removeTemporary(ctx, w.DB, b.name)
	}
	return err
}

// prepareBuilder keeps the builder of the last attempt if it can resume, and else starts over.
func (wr *writer) prepareBuilder(ctx context.Context, w *write) error {
	if old := w.builder; old != nil {
		if old.inPlace != nil {
			return nil
		}
		if ok, err := old.resume(ctx); ok || err != nil {
			return err
		}
		wr.removeTemporary(ctx, w.DB, old.name)
		if err := w.countRestart(); err != nil {
			return err
		}
		w.builder = nil
	}
	tight, err := wr.lacksRoomToRename(ctx, w.spool)
	if err = cmp.Or(err, ctx.Err()); err != nil { // the link still works for stopGrace, but no value is to be replaced by a part
		return err
	}
	w.builder = &builder{link: wr.link, name: temporaryName(w.slot), typ: datatype.OfRDB(w.spool.kind), spool: w.spool, now: wr.Now}
	w.builder.report = func(state string) { wr.tally.reportLargeKey(w.Name, state) }
	if tight {
		w.builder.name, w.builder.inPlace = string(w.Name), &inPlace{replace: wr.opts.Replace}
		wr.tally.warnOfLoadInPlace(w)
	}
	return nil
}

// countRestart fails if a key has started over too often. The link bounds the attempts that have stored nothing.
func (w *write) countRestart() error {
	if w.builder.begun {
		w.builder.begun = false
		w.builds++
	}
	if w.builds >= maxBuilds {
		return refusal{fmt.Errorf("it was interrupted %d times: try again when the cluster is healthy", maxBuilds)}
	}
	return nil
}

// removeTemporary deletes a key at the first member that answers quickly. It works after an
// interrupt too. If it fails, the key expires.
func (wr *writer) removeTemporary(ctx context.Context, db int, name string) {
	for _, addr := range wr.link.addrs {
		k := link{target: wr.link.target.At(addr)}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		err := k.try(ctx, db, func() error { return k.conn.Del(ctx, name).Err() })
		cancel()
		if k.disconnect(); err == nil {
			return
		}
	}
}

// builder fills one temporary key.
type builder struct {
	link   *link
	name   string
	typ    *datatype.Type
	spool  *spool
	now    func() time.Time
	report func(state string) // see Options.OnLargeKey

	inPlace *inPlace // nil unless name is the key's own

	begun                    bool  // a RESTORE has succeeded
	exists, filled, complete bool  // filled: only the expiries and siblings of fields may be missing
	length                   int64 // that the key must have by now
	stored                   int   // pieces
	inDoubt                  int64 // elements of the next piece, if a failed command may have added them
}

// resume reports whether building can go on after a failure. A piece of a hash or set can be sent
// again. One of a list or stream cannot, while the first copy may still arrive.
func (b *builder) resume(ctx context.Context) (bool, error) {
	if !b.exists || b.filled {
		return b.filled, nil
	}
	fenced, err := b.fence(ctx)
	if err != nil {
		return false, err
	}
	length, err := b.readLength(ctx)
	switch {
	case err != nil || length < b.length || length > b.length+b.inDoubt:
		return false, err
	case b.typ.HasNamedElements():
		return true, nil // extend settles the doubt
	case length == b.length && (fenced || b.inDoubt == 0):
	case length == b.length+b.inDoubt:
		b.stored++
	default:
		return false, nil
	}
	b.length, b.inDoubt = length, 0
	return true, nil
}

// send pipelines writes to the key, and renews its expiry. It may call queue twice.
func (b *builder) send(ctx context.Context, queue func(redis.Pipeliner)) error {
	renewing := func(pipe redis.Pipeliner) error {
		queue(pipe)
		pipe.Expire(ctx, b.name, temporaryTTL)
		return nil
	}
	if b.inPlace != nil {
		return b.sendWatched(ctx, renewing)
	}
	return firstError(b.link.conn.Pipelined(ctx, renewing))
}

func (b *builder) readLength(ctx context.Context) (int64, error) {
	return b.link.conn.Do(ctx, b.typ.Length, b.name).Int64()
}

func (b *builder) build(ctx context.Context) (err error) {
	if !b.filled {
		err = b.fill(ctx)
	}
	if err == nil && !b.complete && b.spool.expiring > 0 {
		err = b.expireFields(ctx)
	}
	if err == nil && !b.complete && b.spool.hasSiblings && !b.spool.dropsSiblings {
		err = b.putFieldSiblings(ctx)
	}
	b.complete = err == nil
	return err
}

func (b *builder) fill(ctx context.Context) error {
	if b.spool.kind == rdb.Stream && !b.exists {
		if err := b.createStream(ctx); err != nil {
			return err
		}
	}
	if err := b.sendPieces(ctx); err != nil {
		return err
	}
	if b.spool.kind == rdb.Stream {
		if err := b.setStreamPositions(ctx); err != nil {
			return err
		}
	}
	length, err := b.readLength(ctx)
	if err == nil && length != b.length {
		return errTemporaryChanged
	}
	b.filled = err == nil
	return err
}

func (b *builder) sendPieces(ctx context.Context) error {
	skip := b.stored
	for piece, err := range b.spool.pieces() {
		switch {
		case err != nil:
		case ctx.Err() != nil && b.inPlace == nil: // a piece in flight would recreate the key after its removal
			err = ctx.Err()
		case skip > 0:
			skip--
			continue
		case b.exists:
			err = b.extend(ctx, piece)
		default:
			err = b.create(ctx, piece)
		}
		if err != nil {
			return err
		}
		b.stored++
		b.report(b.spool.share(int(b.length)) + " written")
		b.link.noteProgress()
	}
	return nil
}

// create uses RESTORE, so that the key never exists without an expiry.
func (b *builder) create(ctx context.Context, v rdb.Value) (err error) {
	v.Expiries, v.FieldSiblings = nil, nil // see expireFields and putFieldSiblings
	payload := rdb.Append(nil, v)
	b.link.allowBytes(int64(len(payload) + 2*bytesPerElement*pendingEntries(&v))) // very many are written twice
	if b.inPlace != nil {
		err = b.createInPlace(ctx, payload)
	} else {
		err = b.link.conn.Do(ctx, "restore", b.name, temporaryTTL.Milliseconds(), payload).Err()
	}
	b.begun = b.begun || err == nil
	b.exists, b.length = err == nil, int64(v.Len())
	return err
}

func pendingEntries(v *rdb.Value) (n int) {
	for i := 0; v.Stream != nil && i < len(v.Stream.Groups); i++ {
		n += len(v.Stream.Groups[i].Pending)
	}
	return n
}

// createStream leaves out the idempotent producers for a server that has none.
func (b *builder) createStream(ctx context.Context) error {
	empty := emptyStream(b.spool)
	err := b.create(ctx, empty)
	if empty.Stream.Idempotence != nil && isUnknownVersion(err) {
		empty.Stream.Idempotence = nil
		err = b.create(ctx, empty)
	}
	if lacksMemory(err) {
		return b.createAndClaim(ctx, empty)
	}
	return err
}

// createAndClaim creates an empty stream that has too many pending entries for one RESTORE. XCLAIM makes
// only an entry pending that exists, so it adds a placeholder for each, and trims these away again.
func (b *builder) createAndClaim(ctx context.Context, empty rdb.Value) error {
	var claims []claim
	for i, g := range empty.Stream.Groups {
		for _, p := range g.Pending {
			claims = append(claims, claim{p, &empty.Stream.Groups[i]})
		}
		empty.Stream.Groups[i].Pending = nil
	}
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Or(cmp.Compare(a.ID.Ms, b.ID.Ms), cmp.Compare(a.ID.Seq, b.ID.Seq)) })
	err := b.create(ctx, empty)
	b.exists = false // until the end: an interrupted stream starts over
	for at := 0; err == nil && at < len(claims); at += pageSize {
		b.link.allowBytes(maxBatchBytes)
		err = b.send(ctx, func(pipe redis.Pipeliner) {
			for i := at; i < min(at+pageSize, len(claims)); i++ {
				c, id := &claims[i], formatID(claims[i].ID)
				if i == 0 || c.ID != claims[i-1].ID {
					pipe.Do(ctx, "xadd", b.name, "maxlen", 1, id, "", "")
				}
				pipe.Do(ctx, "xclaim", b.name, c.group.Name, c.group.Consumers[c.Consumer].Name, 0, id, "time", c.Delivered, "retrycount", c.Times, "force", "justid")
			}
		})
		b.link.noteProgress()
	}
	if err == nil {
		err = b.send(ctx, func(pipe redis.Pipeliner) {
			pipe.Do(ctx, "xtrim", b.name, "maxlen", 0)
			pipe.Do(ctx, "xsetid", b.name, "0-0", "entriesadded", empty.Stream.Added)
		})
	}
	b.exists = err == nil
	return err
}

// claim is a pending entry of a group.
type claim struct {
	rdb.Pending
	group *rdb.Group
}

func (b *builder) extend(ctx context.Context, v rdb.Value) error {
	size, _ := v.Size()
	b.link.allowBytes(int64(size))
	var added *redis.Cmd
	commands := b.typ.Rebuild(b.name, &v)
	err := b.send(ctx, func(pipe redis.Pipeliner) {
		for _, c := range commands {
			added = pipe.Do(ctx, c...)
		}
	})
	n := int64(v.Len())
	switch {
	case added == nil, errors.Is(err, redis.TxFailedErr), len(commands) == 1 && redis.HasErrorPrefix(added.Err(), "NOQUORUM"):
		return err // nothing was stored
	case err != nil:
		b.inDoubt = n
		return err
	case b.inDoubt > 0: // either copy of the piece may have added its elements
		length, err := b.readLength(ctx)
		if err != nil {
			return err
		}
		n = min(max(length-b.length, 0), n)
	case b.typ.HasNamedElements():
		n, _ = added.Int64() // HSCAN and its kin may return a member twice
	}
	b.length, b.inDoubt = b.length+n, 0
	return nil
}

func formatID(id rdb.ID) string { return fmt.Sprintf("%d-%d", id.Ms, id.Seq) }

// emptyStream returns the stream before its entries are added. It has the groups already, because
// only RESTORE can make an entry pending that has been deleted since.
func emptyStream(s *spool) rdb.Value {
	empty := &rdb.StreamData{Groups: slices.Clone(s.stream.Groups), Idempotence: s.stream.Idempotence}
	empty.Added = s.stream.Added - min(s.stream.Added, uint64(s.elements))
	for i := range empty.Groups {
		empty.Groups[i].Read = -1
	}
	return rdb.Value{Kind: rdb.Stream, Stream: empty}
}

// setStreamPositions restores the counters of a stream, and how far each group has read.
func (b *builder) setStreamPositions(ctx context.Context) error {
	s := &b.spool.stream
	return b.send(ctx, func(pipe redis.Pipeliner) {
		pipe.Do(ctx, "xsetid", b.name, formatID(s.Last), "entriesadded", s.Added, "maxdeletedid", formatID(s.MaxDeleted))
		for _, g := range s.Groups {
			pipe.Do(ctx, "xgroup", "setid", b.name, g.Name, formatID(g.Last), "entriesread", max(g.Read, -1))
		}
	})
}

// expiryCommand returns the command that replaces temporaryTTL by the key's own expiry.
func (b *builder) expiryCommand(key *Key) []any {
	if key.Expiry != 0 {
		return []any{"pexpireat", b.name, key.Expiry}
	}
	return []any{"persist", b.name}
}

// rename gives the temporary key its expiry and its name. That is one transaction, so that the temporary
// key always expires, unless the server has too little memory for that.
func (b *builder) rename(ctx context.Context, key *Key, replace bool) error {
	b.link.allowBytes(b.spool.bytes + bytesPerElement*b.length)
	command := "renamenx"
	if replace {
		command = "rename"
	}
	expire := b.expiryCommand(key)
	var renamed *redis.Cmd
	err := b.link.transact(ctx, func(tx redis.Pipeliner) error {
		tx.Do(ctx, expire...)
		renamed = tx.Do(ctx, command, b.name, key.Name)
		tx.Do(ctx, "del", b.name)
		return nil
	})
	if lacksMemory(err) { // a RENAME by itself copies in pages
		if err = b.link.conn.Do(ctx, expire...).Err(); err == nil {
			renamed = b.link.conn.Do(ctx, command, b.name, key.Name)
			err = renamed.Err()
		}
	}
	switch missing, now := redis.HasErrorPrefix(err, "no such key"), b.now().UnixMilli(); {
	case missing && (key.Expiry != 0 && key.Expiry <= now || b.spool.hasExpired(now)):
		if replace {
			return b.link.conn.Do(ctx, "del", key.Name).Err()
		}
		return nil
	case missing:
		return errTemporaryChanged
	case err == nil && renamed.Val() == int64(0):
		return refusal{ErrExists}
	}
	return err
}
