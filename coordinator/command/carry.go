package command

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// This file takes siblings from one key to another, also in the steps of a copy between nodes (invariant: no dropped sibling).

// Carry returns the siblings of the key's string, or nil if Get and Expiry tell all.
func (tx *Tx) Carry() version.Carried {
	if _, ok := tx.Get(); !ok {
		return nil
	}
	if !tx.cell.IsPaged() || len(tx.cell.Versions) == 1 {
		return tx.cell.Carry(tx.winner, tx.Now)
	}
	strings := tx.Strings()
	winner, _ := strings.Shown(tx.Now)
	return strings.Carry(winner, tx.Now)
}

// PutSiblings replaces the key by a string with siblings.
func (tx *Tx) PutSiblings(siblings version.Carried) {
	newest := siblings.Newest()
	tx.Apply(replica.Change{Kind: replica.Put, Value: newest.Value, Expiry: newest.Expiry, Siblings: siblings})
}

// FieldArg returns the argument that follows a field's name and value in a step: its expiry, and after a space its
// siblings, if it has any.
func FieldArg(f *version.FieldChange) []byte {
	arg := strconv.AppendInt(nil, f.Expiry, 10)
	if f.Siblings != nil {
		arg = f.Siblings.Append(append(arg, ' '))
	}
	return arg
}

// parseFieldArg is the inverse of FieldArg.
func parseFieldArg(f *version.FieldChange, arg []byte) (err error) {
	expiry, siblings, hasSiblings := bytes.Cut(arg, []byte{' '})
	var ok bool
	if f.Expiry, ok = codec.ParseInteger(expiry); !ok {
		return ErrSyntax
	}
	if hasSiblings {
		f.Siblings, err = parseCarried(siblings)
	}
	return err
}

func parseCarried(arg []byte) (version.Carried, error) {
	r := codec.Read(arg)
	if siblings := version.ReadCarried(&r); r.Done() {
		return siblings, nil
	}
	return nil, ErrSyntax
}

// parseFields parses the fields of a [Page].
func parseFields(args [][]byte) (fields []version.FieldChange, _ error) {
	if len(args)%3 != 0 {
		return nil, ErrSyntax
	}
	for f := range slices.Chunk(args, 3) {
		field := version.FieldChange{Name: f[0], Value: append([]byte{}, f[1]...)}
		if parseFieldArg(&field, f[2]) != nil || field.Expiry < 0 {
			return nil, ErrSyntax
		}
		fields = append(fields, field)
	}
	return fields, nil
}
