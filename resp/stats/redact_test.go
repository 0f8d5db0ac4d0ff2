package stats

import (
	"bytes"
	"testing"
)

func TestRedact(t *testing.T) {
	for line, want := range map[string]string{
		"GET auth":                                 "GET auth",
		"auth user secret":                         "auth # #",
		"HELLO 3 SETNAME auth AUTH user secret":    "HELLO 3 SETNAME auth AUTH # #",
		"HELLO 3 AUTH user":                        "HELLO 3 AUTH #",
		"MIGRATE h 1 k 0 0 AUTH2 user secret COPY": "MIGRATE h 1 k 0 0 AUTH2 # # COPY",
		"MIGRATE h 1 k 0 0 KEYS auth k":            "MIGRATE h 1 k 0 0 KEYS auth k",
		"config set hz 10 RequirePass secret":      "config set hz 10 RequirePass #",
		"config set masterauth secret hz 10":       "config set masterauth # # #",
		"config set hz requirepass secret":         "config set hz requirepass #",
		"config set requirepass two words":         "config set requirepass # #",
		"HELLO AUTH user secret":                   "HELLO AUTH # #",
		"HELLO 3 AUTH user two words":              "HELLO 3 AUTH # # #",
		"HELLO 3 AUTH a b AUTH c d SETNAME n":      "HELLO 3 AUTH # # AUTH # # SETNAME n",
		"MIGRATE h 1 k 0 AUTH secret":              "MIGRATE h 1 k 0 AUTH #",
		"MIGRATE h 1 k 0 0 AUTH user secret":       "MIGRATE h 1 k 0 0 AUTH # #",
		"MIGRATE h 1 k 0 0 AUTH a AUTH2 b c":       "MIGRATE h 1 k 0 0 AUTH # AUTH2 # #",
		"acl setuser ann on >secret":               "acl setuser # # #",
		"ACL DRYRUN ann AUTH secret":               "ACL DRYRUN ann AUTH #",
		"COMMAND GETKEYS ACL DRYRUN ann AUTH x":    "COMMAND GETKEYS ACL DRYRUN ann AUTH #",
	} {
		args := bytes.Fields([]byte(line))
		got := bytes.ReplaceAll(bytes.Join(Redact(args), []byte(" ")), redacted, []byte("#"))
		if string(got) != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
		if has := HasSecret(args); has != (want != line) {
			t.Errorf("%s: HasSecret is %v", line, has)
		}
		if after := bytes.Join(args, []byte(" ")); string(after) != line {
			t.Errorf("%s was changed to %s", line, after)
		}
	}
}
