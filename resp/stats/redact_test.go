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
	} {
		args := bytes.Fields([]byte(line))
		got := bytes.ReplaceAll(bytes.Join(Redact(args), []byte(" ")), redacted, []byte("#"))
		if string(got) != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
		if after := bytes.Join(args, []byte(" ")); string(after) != line {
			t.Errorf("%s was changed to %s", line, after)
		}
	}
}
