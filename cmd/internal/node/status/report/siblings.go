package report

// Siblings is a key with many siblings in [Status].
type Siblings struct {
	Key   string `reply:"key"` // as in `key "cart" in database 0`
	Count int    `reply:"count"`
	Limit int    `reply:"limit"`
}

func (s Status) addSiblings(out *Findings) {
	for _, k := range s.Siblings {
		out.do("%s has %d siblings, and the limit is %d", k.Key, k.Count, k.Limit).advise("read them with DGET, and write their merge with its context. " +
			"Then fix the client that sends DPUT without a context, or with an old one")
	}
}
