package users

import (
	"bytes"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/storage/codec"
)

// The register's data has one of two forms. A table begins with a byte other than withHistory.
//
//	table                               as resp/acl encodes it
//	withHistory  length history  table
const withHistory = 0x80

// value is the register's data.
type value struct {
	users   *acl.Users
	history []byte // of files; nil: none
}

func (v value) encode() []byte {
	if v.history == nil {
		return v.users.Encode()
	}
	return append(codec.AppendBytes([]byte{withHistory}, v.history), v.users.Encode()...)
}

// decodeValue reads data, which is not empty. It shares the unchanged users of previous.
func decodeValue(data []byte, previous *acl.Users) (v value, err error) {
	if data[0] == withHistory {
		r := codec.Read(data[1:])
		v.history = bytes.Clone(r.Bytes())
		if data = r.Rest; r.Bad {
			return v, acl.ErrDamaged
		}
	}
	v.users, err = acl.Decode(data, previous)
	return v, err
}
