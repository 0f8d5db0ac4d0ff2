package command

// EncodingLimits are the parameters of CONFIG by which Redis chooses the encoding of a collection. Nothing is stored
// by them, but programs rely on one step of a scan to return a collection that is within them.
type EncodingLimits struct {
	Hash, Set, SortedSet ListpackLimit
	IntsetEntries        int
}

// ListpackLimit is how large a collection in a listpack may be.
type ListpackLimit struct {
	Entries int
	Bytes   int // of an element's name, or of a field's value
}

var defaultEncodingLimits = EncodingLimits{
	Hash: ListpackLimit{512, 64}, Set: ListpackLimit{128, 64}, SortedSet: ListpackLimit{128, 64}, IntsetEntries: 512,
}

// EncodingLimits returns the limits in force, not to be changed.
func (env *Env) EncodingLimits() *EncodingLimits {
	if env.Encodings != nil {
		if limits := env.Encodings(); limits != nil {
			return limits
		}
	}
	return &defaultEncodingLimits
}
