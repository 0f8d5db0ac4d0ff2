package rdb

// The limits of XCFGSET, and the settings of a stream without it. They are Redis's.
const (
	MaxIdempotentSeconds     = 86400
	MaxIdempotentIDs         = 10000
	DefaultIdempotentSeconds = 100
	DefaultIdempotentIDs     = 100
)

// Idempotence is what a stream keeps for XADD IDMP.
type Idempotence struct {
	Seconds, MaxIDs   uint64 // how long idempotent IDs are kept, and how many of each producer
	Producers         []Producer
	Added, Duplicates uint64 // messages with a new idempotent ID, and with a known one
}

// Producer is an idempotent producer.
type Producer struct {
	Name []byte
	IDs  []IdempotentID // oldest first: all different, and at least one
}

// IdempotentID says which entry a producer's message became.
type IdempotentID struct {
	Name  []byte
	Entry ID
}

// IsDefault reports whether XADD would behave the same without x.
func (x *Idempotence) IsDefault() bool {
	return len(x.Producers) == 0 && x.Seconds == DefaultIdempotentSeconds && x.MaxIDs == DefaultIdempotentIDs
}

// Append appends what ends a stream of typeStream4. x may be nil.
func (x *Idempotence) Append(dst []byte) []byte {
	if x == nil {
		x = &Idempotence{Seconds: DefaultIdempotentSeconds, MaxIDs: DefaultIdempotentIDs}
	}
	dst = appendLength(AppendNumber(AppendNumber(dst, x.Seconds), x.MaxIDs), len(x.Producers))
	for _, p := range x.Producers {
		dst = appendLength(appendRaw(dst, p.Name), len(p.IDs))
		for _, id := range p.IDs {
			dst = AppendNumber(AppendNumber(appendRaw(dst, id.Name), id.Entry.Ms), id.Entry.Seq)
		}
	}
	return AppendNumber(AppendNumber(dst, x.Added), x.Duplicates)
}

// idempotence reads what Append writes. It returns nil in place of the default.
func (r *reader) idempotence() *Idempotence {
	x := &Idempotence{Seconds: r.count(), MaxIDs: r.count()}
	r.Check(x.Seconds >= 1 && x.Seconds <= MaxIdempotentSeconds)
	r.Check(x.MaxIDs >= 1 && x.MaxIDs <= MaxIdempotentIDs)
	names := map[string]bool{}
	for n := r.number(); n > 0 && !r.Bad; n-- {
		p := r.producer(int(x.MaxIDs))
		r.Check(!names[string(p.Name)])
		if names[string(p.Name)] = true; len(p.IDs) > 0 {
			x.Producers = append(x.Producers, p)
		}
	}
	if x.Added, x.Duplicates = r.count(), r.count(); x.IsDefault() {
		return nil
	}
	return x
}

// producer reads a producer, and keeps the newest of its IDs.
func (r *reader) producer(keep int) Producer {
	p, names := Producer{Name: r.name()}, map[string]bool{}
	for n := r.number(); n > 0 && !r.Bad; n-- {
		id := IdempotentID{Name: r.name(), Entry: r.lengths()}
		r.take(len(p.Name) + idSize) // a node stores the producer's name with each
		if !names[string(id.Name)] {
			names[string(id.Name)], p.IDs = true, append(p.IDs, id)
		}
	}
	p.IDs = p.IDs[max(len(p.IDs)-keep, 0):]
	return p
}

// size returns what the reader charges for x, which may be nil.
func (x *Idempotence) size() (n int) {
	if x == nil {
		return 0
	}
	for _, p := range x.Producers {
		n += len(p.Name) + overhead
		for _, id := range p.IDs {
			n += len(id.Name) + overhead + len(p.Name) + idSize
		}
	}
	return n
}
