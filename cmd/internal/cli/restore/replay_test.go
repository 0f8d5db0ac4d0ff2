package restore

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestOnlyAbsoluteExpiriesArePostponed(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"PEXPIREAT k 5 GT":                       "PEXPIREAT k 10000000000005 GT",
		"EXPIREAT k 5":                           "EXPIREAT k 10000000005",
		"SET pxat pxat NX pxat 5":                "SET pxat pxat NX pxat 10000000000005",
		"GETEX k EXAT 5":                         "GETEX k EXAT 10000000005",
		"RESTORE k 5 x REPLACE ABSTTL":           "RESTORE k 10000000000005 x REPLACE ABSTTL",
		"PEXPIREAT k 9223372036854775807":        "PEXPIREAT k 9223372036854775807",
		"RESTORE k 0 x ABSTTL":                   "RESTORE k 0 x ABSTTL",
		"RESTORE k 5 x":                          "RESTORE k 5 x",
		"SET k v PX 5":                           "SET k v PX 5",
		"SET k v IFEQ pxat PXAT 5":               "SET k v IFEQ pxat PXAT 10000000000005",
		"MSETEX 2 a 1 pxat 2 PXAT 5":             "MSETEX 2 a 1 pxat 2 PXAT 10000000000005",
		"MSETEX 9 a 1 PXAT 5":                    "MSETEX 9 a 1 PXAT 5",
		"HPEXPIREAT k 5 NX FIELDS 1 f":           "HPEXPIREAT k 10000000000005 NX FIELDS 1 f",
		"HPEXPIREAT k 70368744177663 FIELDS 1 f": "HPEXPIREAT k 70368744177663 FIELDS 1 f",
		"HSETEX k FNX PXAT 5 FIELDS 1 pxat 7":    "HSETEX k FNX PXAT 10000000000005 FIELDS 1 pxat 7",
		"HSETEX k FIELDS 1 pxat 7 PXAT 5":        "HSETEX k FIELDS 1 pxat 7 PXAT 10000000000005",
		"HSETEX k KEEPTTL FIELDS 1 pxat 7":       "HSETEX k KEEPTTL FIELDS 1 pxat 7",
		"SET k v PXAT":                           "SET k v PXAT",
		"PEXPIREAT":                              "PEXPIREAT",
	} {
		args := bytes.Fields([]byte(command))
		postponeExpiry(commandName(args), args)
		if got := bytes.Join(args, []byte(" ")); string(got) != want {
			t.Errorf("%s becomes %s, want %s", command, got, want)
		}
	}
}

// A key that is written before any SWAPDB goes to the database in which the swaps leave it.
func TestKeysAreWrittenWhereSwapsLeaveThem(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		contents, swaps := []int{0, 1, 2, 3}, permutation{}
		for _, s := range rapid.SliceOf(rapid.SliceOfN(rapid.IntRange(0, 3), 2, 2)).Draw(t, "swaps") {
			contents[s[0]], contents[s[1]] = contents[s[1]], contents[s[0]]
			swaps.swap(s[0], s[1])
		}
		for db, writtenTo := range contents {
			if got := swaps.inverse().at(writtenTo); got != db {
				t.Fatalf("the keys of database %d go to %d, want %d", writtenTo, got, db)
			}
		}
	})
}

// A logged DEL or MSET of any size is replayed in commands that the cluster accepts.
func TestLongCommandsAreSplitByKeys(t *testing.T) {
	t.Parallel()
	rest := bytes.Fields(bytes.Repeat([]byte("k v "), maxReplayedKeys+1))
	for name, want := range map[string][]int{"MSET": {2 * maxReplayedKeys, 2}, "del": {maxReplayedKeys, maxReplayedKeys, 2}, "RPUSH": {len(rest)}} {
		var got []int
		for _, args := range splitByKeys(append([][]byte{[]byte(name)}, rest...)) {
			got = append(got, len(args)-1)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has %v arguments, want %v", name, got, want)
		}
	}
}
