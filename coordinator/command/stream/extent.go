package stream

// Extent is a stream's length and bounds.
type Extent struct {
	State
	Len   int // entries
	First ID  // of the first entry; zero: there is none
}

// lacksSince reports whether XDEL may have removed an entry after an ID.
func (x *Extent) lacksSince(id ID) bool {
	return x.Len > 0 && !x.MaxDeleted.IsZero() && x.First.Compare(x.MaxDeleted) <= 0 && id.Compare(x.MaxDeleted) <= 0
}

// NumberOf returns how many entries were ever added up to an id; Unknown if that cannot be told.
func (x *Extent) NumberOf(id ID) int64 {
	switch last := id.Compare(x.Last); {
	case x.Added == 0:
		return 0
	case x.Len == 0 && last <= 0, last == 0:
		return int64(x.Added)
	case last > 0 || !x.MaxDeleted.IsZero() && x.MaxDeleted.Compare(x.First) >= 0:
		return Unknown
	}
	switch first := id.Compare(x.First); {
	case first < 0:
		return int64(x.Added) - int64(x.Len)
	case first == 0:
		return int64(x.Added) - int64(x.Len) + 1
	}
	return Unknown
}

// ReadOn returns a group's count of entries read after it is given the entry with an ID above
// all earlier ones. read is the count before.
func (x *Extent) ReadOn(read int64, id ID) int64 {
	if read != Unknown && !x.lacksSince(id) {
		return read + 1
	}
	return x.NumberOf(id)
}

// Lag returns how many entries a group has not read yet, given its count of entries read and
// its last delivered ID; Unknown if that cannot be told.
func (x *Extent) Lag(read int64, id ID) int64 {
	if x.Added == 0 {
		return 0
	}
	if read == Unknown || x.lacksSince(id) {
		read = x.NumberOf(id)
	}
	if read == Unknown {
		return Unknown
	}
	return int64(x.Added) - read
}
