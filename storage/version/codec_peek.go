package version

// peekedFields is how many of a collection's fields a peek decodes: the expiry comes first, if there is one.
const peekedFields = 2

// PeekLiveCollection returns the kind of the collection in a key's row, if its first fields show that it is alive at the Unix
// time now, in ms. So a scan need not decode the others, which can only make the key live longer. If ok is false, the row may hold
// anything, and has to be decoded. The fields that are left out are not checked.
func PeekLiveCollection(b []byte, now int64) (_ Kind, ok bool) {
	if len(b) == 0 || !isCollectionFormat(b[0]) {
		return 0, false
	}
	c, err := decodeCell(b, nil, peekedFields)
	if err != nil || len(c.Versions) != 1 || c.hasExpiry() && len(c.Fields[0].Live) > 1 { // concurrent writes may hide fields
		return 0, false
	}
	v := &c.Versions[0]
	return v.Kind(), v.Kind().Type() != String && now < c.endOf(v)
}
