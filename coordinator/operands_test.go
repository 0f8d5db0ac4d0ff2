package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/storage/testenv"
)

// A command that reads only parts of large keys, in one slot or in several, answers and stores
// the same as when it reads whole copies, as it does across slots if its row allows nothing else.
func TestPartialOperandsGiveSameResult(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	commands := []string{
		"SINTER few set", "SINTER set few zset", "SINTER set absent", "SINTER set set few", "SINTER set half", "SINTER absent string",
		"SINTER set strangers", "SINTERCARD 2 set few LIMIT 3", "SDIFF few set", "SDIFF few strangers half set", "SDIFF absent set", "SDIFF set few",
		"SINTERSTORE out few set", "SINTERSTORE zset few set", "SINTERSTORE zset strangers set", "SINTERSTORE set set few",
		"SINTERSTORE set strangers set", "SDIFFSTORE few few set", "SINTERSTORE string set few", "SUNIONSTORE string absent", "SDIFFSTORE out few zset",
		"ZINTER 3 zset zfew set WEIGHTS 0.1 0.2 0.7 WITHSCORES", "ZINTER 2 zset few AGGREGATE MIN WITHSCORES", "ZINTER 2 zset few WEIGHTS x y",
		"ZINTERCARD 2 zset set LIMIT 7", "ZDIFF 2 zfew zset WITHSCORES", "ZDIFFSTORE set 2 zfew half", "ZINTERSTORE zset 2 zfew zset",
		"ZRANGESTORE out zset -5 -1 REV", "ZRANGESTORE set zset (7 20 BYSCORE LIMIT 1 3", "ZRANGESTORE set zset 5 1", "ZRANGESTORE out set 0 1",
		"ZRANGESTORE set absent 0 1", "GEOSEARCHSTORE out zset FROMMEMBER " + costMember(5) + " BYRADIUS 3 m ASC COUNT 4 STOREDIST",
		"GEOSEARCHSTORE out zset FROMMEMBER nobody BYRADIUS 3 m", "GEORADIUSBYMEMBER zset " + costMember(5) + " 2 m STORE set",
		"MSETNX set x out y", "MSETNX string x out y",
	}
	contents := map[string]string{
		"set": "SADD %s" + members(0, 200, false), "half": "SADD %s" + members(100, 300, false), "few": "SADD %s" + members(195, 205, false),
		"strangers": "SADD %s a b", "zset": "ZADD %s" + members(0, 200, true), "zfew": "ZADD %s" + members(195, 205, true),
		"string": "SETRANGE %s 300000 x", "out": "DEL %s", "absent": "DEL %s",
	}
	synctest.Test(t, func(t *testing.T) {
		c := newMeteredCluster(t)
		// run returns the reply and what the keys are afterwards.
		run := func(n *node, text, tag string, inMulti bool) (result []string) {
			args, keys := argsOf(text), []string{}
			for i, word := range args {
				if fill, isKey := contents[string(word)]; isKey {
					if args[i] = fmt.Append(nil, tag, string(word)); !slices.Contains(keys, string(args[i])) {
						keys = append(keys, string(args[i]))
						c.do(n, "DEL "+string(args[i]))
						c.do(n, fmt.Sprintf(fill, args[i]))
					}
				}
			}
			reply, err := c.try(n, args, inMulti)
			if result = flat(reply); err != nil {
				result = []string{err.Error()[strings.Index(err.Error(), "]: "):]}
			}
			for _, k := range keys {
				kind := flat(c.do(n, "TYPE "+k))[0]
				read := map[string]string{"set": "SMEMBERS %s", "zset": "ZRANGE %s 0 -1 WITHSCORES", "string": "STRLEN %s", "none": "EXISTS %s"}[kind]
				result = append(append(result, kind), flat(c.do(n, fmt.Sprintf(read, k)))...)
			}
			return result
		}
		for i, text := range commands {
			n := c.nodes[c.names[i%3]]
			row := c.table.Find(argsOf(text))
			partial := *row
			row.LoadsOperands, row.Needs, row.NeedsBytes, row.Replaces = false, nil, nil, command.NoKey
			want := run(n, text, "", false)
			*row = partial
			for _, way := range []struct {
				tag     string
				inMulti bool
			}{{"", false}, {"{tag}", false}, {"{tag}", true}} {
				if got := run(n, text, way.tag, way.inMulti); !slices.Equal(got, want) {
					t.Errorf("%s %+v: %d words, want %d:\n%.50q\n%.50q", text, way, len(got), len(want), got[:min(9, len(got))], want[:min(9, len(want))])
				}
			}
		}
	})
}
