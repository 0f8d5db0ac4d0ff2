package datatype

import (
	"fmt"
	"iter"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/commands/collectioncmd"
	"github.com/dynaring/dynaring/resp/commands/streamcmd"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
)

// Type is the row of a data type.
type Type struct {
	Kind   version.Kind
	RDB    rdb.Kind
	Title  string       // what messages call it
	Events string       // the letter of its class in notify-keyspace-events
	Gate   peer.Version // all members must speak it before RESTORE stores the type; 0: none

	// A string is the value of a version, and has no elements. The remaining fields are for collections.

	// Element is what messages call an element that clients choose the name of, as in DGET FIELD.
	// It is "" for a sequence.
	Element string
	// Encoding returns the reply of OBJECT ENCODING.
	Encoding func(version.View, *command.EncodingLimits) string

	// DumpElement appends a visible field to an RDB value. Only the field of a hash has an expiry.
	DumpElement func(v *rdb.Value, name, value []byte, expiry int64)
	// dumpMetadata sets what a value has besides its elements; it may be nil.
	dumpMetadata func(v *rdb.Value, from version.View, now int64)
	// Restore yields the fields of an RDB value.
	Restore func(from *rdb.Value) iter.Seq[version.FieldChange]
	// Copy fills the edit that replaces a key.
	Copy func(e *version.Edit, from version.View)
	// ExportPage and ImportPage convert the fields of a copy that takes several writes, if they cannot
	// stay as they are. The one runs at the source, and the other at what the destination has so far.
	ExportPage func(fields []version.FieldChange, from version.View) []version.FieldChange
	ImportPage func(fields []version.FieldChange, to version.View)

	// Rebuild returns the commands that add a value, or a piece of it, to a key. Unless the type is
	// a sequence, that is one command, which answers the number of new elements. It sets no expiries.
	Rebuild func(key string, v *rdb.Value) []Command
	// Length names the command that counts the elements.
	Length string
	// Scan names the command that pages through the elements like HSCAN, and ParseScan adds the words
	// of a page to a value. A sequence has neither: the loader reads it by ranges.
	Scan      string
	ParseScan func(v *rdb.Value, words [][]byte) error
}

// All has a row for each [version.Kind] that clients know. It never changes.
var All = []*Type{
	{Kind: version.String, RDB: rdb.String, Title: "string", Events: "$"},
	{
		Kind: version.Hash, RDB: rdb.Hash, Title: "hash", Events: "h", Element: "field",
		Encoding:    collectioncmd.HashEncoding,
		DumpElement: (*rdb.Value).AddField, Restore: restoreHash, Copy: copyFields,
		Rebuild: rebuildHash, Length: "hlen", Scan: "hscan", ParseScan: parseHScan,
	},
	{
		Kind: version.List, RDB: rdb.List, Title: "list", Events: "l",
		Encoding:    func(version.View, *command.EncodingLimits) string { return "quicklist" },
		DumpElement: dumpListElement, Restore: restoreList, Copy: copyList,
		Rebuild: rebuildList, Length: "llen",
	},
	{
		Kind: version.Set, RDB: rdb.Set, Title: "set", Events: "s", Element: "member",
		Encoding:    collectioncmd.SetEncoding,
		DumpElement: dumpMember, Restore: restoreSet, Copy: copyFields,
		Rebuild: rebuildSet, Length: "scard", Scan: "sscan", ParseScan: parseSScan,
	},
	{
		Kind: version.SortedSet, RDB: rdb.SortedSet, Title: "sorted set", Events: "z", Element: "member",
		Encoding:    collectioncmd.SortedSetEncoding,
		DumpElement: dumpScoredMember, Restore: restoreSortedSet, Copy: copyFields,
		Rebuild: rebuildSortedSet, Length: "zcard", Scan: "zscan", ParseScan: parseZScan,
	},
	{
		Kind: version.Stream, RDB: rdb.Stream, Title: "stream", Events: "t",
		Encoding:    func(version.View, *command.EncodingLimits) string { return "stream" },
		DumpElement: streamcmd.DumpEntry, dumpMetadata: streamcmd.DumpMetadata, Restore: streamcmd.Restore, Copy: streamcmd.Copy,
		ExportPage: streamcmd.ExportPage, ImportPage: streamcmd.ImportPage,
		Rebuild: rebuildStream, Length: "xlen",
	},
}

// Of returns the row of a key's kind. The decoders of cells let no unknown kind through.
func Of(kind version.Kind) *Type {
	for _, t := range All {
		if t.Kind == kind.Type() {
			return t
		}
	}
	panic(fmt.Sprintf("datatype: kind %d has no row", kind))
}

// OfRDB returns the row of an RDB value's kind.
func OfRDB(kind rdb.Kind) *Type {
	for _, t := range All {
		if t.RDB == kind {
			return t
		}
	}
	panic(fmt.Sprintf("datatype: RDB kind %d has no row", kind))
}

// HasNamedElements reports whether clients name the elements, so that adding one twice is the same
// as adding it once. The other collections are sequences.
func (t *Type) HasNamedElements() bool { return t.Element != "" }
