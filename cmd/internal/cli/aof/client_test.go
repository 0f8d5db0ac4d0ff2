package aof

import (
	"bytes"
	"strings"
	"testing"
)

func TestLoggedCommandsBecomeThoseOfAClient(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"XADD k MAXLEN = 4 LIMIT 100 1-0 a b":            "XADD k MAXLEN = 4 1-0 a b",
		"XADD k NOMKSTREAM LIMIT 9 MINID = 1-0 2-0 a b":  "XADD k NOMKSTREAM MINID = 1-0 2-0 a b",
		"XTRIM k ACKED MAXLEN = 4 LIMIT 100":             "XTRIM k ACKED MAXLEN = 4",
		"XTRIM k MAXLEN ~ 4 LIMIT 100":                   "XTRIM k MAXLEN ~ 4 LIMIT 100",
		"XADD limit MAXLEN = 4 1-0 limit 5":              "XADD limit MAXLEN = 4 1-0 limit 5",
		"XTRIM k MAXLEN =":                               "XTRIM k MAXLEN =",
		"RPUSH k limit 5":                                "RPUSH k limit 5",
		"XADD":                                           "XADD",
		"XADD k IDMP limit = MAXLEN = 4 LIMIT 9 1-0 a b": "XADD k MAXLEN = 4 1-0 a b; XIDMPRECORD k limit = 1-0",
		"XADD k IDMP p i MAXLEN 0 * a b":                 "",
		"XADD k 1-0 idmpauto p":                          "XADD k 1-0 idmpauto p",
		// The idempotent ID is the one in a DUMP of Redis 8.8.
		"xadd k idmpauto p 1-0 b 2 a 1": "xadd k 1-0 b 2 a 1; XIDMPRECORD k p \xc5\xb2\x82\x93_w\xa51#\xe1\xffz0*\x11\xf2 1-0",
	} {
		var commands []string
		for _, args := range AsClient(bytes.Fields([]byte(command))) {
			commands = append(commands, string(bytes.Join(args, []byte(" "))))
		}
		if got := strings.Join(commands, "; "); got != want {
			t.Errorf("%s becomes %q, want %q", command, got, want)
		}
	}
}
