package command

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// FillArgs are the arguments of a [Fill].
type FillArgs struct {
	State  []byte // of the key before the copy
	Event  string
	Kind   version.Kind
	Hidden int64 // the expiry that hides the copy
	Length int64 // how many fields the earlier pages have stored
	Expiry int64 // of the key from now on
	Fields []version.FieldChange
}

// ParseFillArgs parses the arguments of a [Fill].
func ParseFillArgs(args [][]byte) (a FillArgs, err error) {
	number := func(arg []byte) int64 {
		n, bad := ParseInt(arg)
		if bad != nil || n < 0 {
			err = ErrSyntax
		}
		return n
	}
	kind := number(args[4])
	a = FillArgs{State: args[2], Event: string(args[3]), Kind: version.Kind(kind), Hidden: number(args[5]), Length: number(args[6]), Expiry: number(args[7])}
	if err != nil || kind == int64(version.String) || kind > int64(version.LastKind) {
		return a, ErrSyntax
	}
	a.Fields, err = parseFields(args[8:])
	return a, err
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
