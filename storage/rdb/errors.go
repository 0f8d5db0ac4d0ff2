package rdb

import (
	"errors"
	"fmt"
)

// Errors for malformed payloads.
var (
	ErrChecksum = errors.New("DUMP payload version or checksum are wrong")
	ErrFormat   = errors.New("bad data format")
)

// Unsupported is the error for a payload with something that dynaring cannot represent.
type Unsupported string

func (e Unsupported) Error() string { return "the payload holds " + string(e) }

// ErrReleased is the error for pending entries that belong to no consumer.
const ErrReleased Unsupported = "a stream with entries that XNACK has released, which is not possible here: XCLAIM or XACK them first"

// ErrMemberExpiries is the error for a collection of KeyDB whose members expire one by one.
var ErrMemberExpiries = errors.New("its members expire by KeyDB's EXPIREMEMBER, which cannot be copied: run PERSIST KEY MEMBER on them first")

func unsupported(what string) Unsupported {
	return Unsupported(what + ", which cannot be restored here")
}

// What only other servers can hold.
var (
	errArray    = unsupported("an array")
	errPathHash = unsupported("a path hash of Valkey")
	errCronJob  = unsupported("a cron job of KeyDB")
	// ErrKeyMetadata is the error for a key to which a module has attached data.
	ErrKeyMetadata = unsupported("a key with data of a Redis module")
)

func moduleError(id uint64) error {
	return unsupported(fmt.Sprintf("a value of a Redis module (%s)", ModuleName(id)))
}

// ModuleName names a module's type. Its id has nine letters of six bits each, and ten bits of a version.
func ModuleName(id uint64) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	for i := range name {
		name[i] = letters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// SizeError is the error for a value that exceeds the caller's limit.
type SizeError struct {
	Size    uint64 // see Value.Size
	AtLeast bool   // it may be even longer
}

func (e *SizeError) Error() string {
	if e.AtLeast {
		return fmt.Sprintf("the value has at least %d bytes", e.Size)
	}
	return fmt.Sprintf("the value has %d bytes", e.Size)
}
