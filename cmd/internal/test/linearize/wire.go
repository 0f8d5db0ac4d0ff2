package linearize

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"
)

// casScript is the model's command CAS KEY OLD NEW: a script whose write depends on what it has read.
const casScript = "local v = redis.call('GET', KEYS[1]) if (v or 'nil') == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) end return v"

// limitScript is the model's command LIMIT KEY MS: a counter that expires some time after its first increment.
const limitScript = "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return n"

// slowCall is the model's command SLOW KEY MS, within a script. It scans, because in a simulation only messages take time. Its time
// begins once a call has waited for the locks. It takes a quarter longer, because Redis's os.clock adds up the time of all threads.
const slowCall = `(function()
	redis.call('PING')
	local began = os.clock()
	repeat redis.call('SCAN', 0, 'COUNT', 1) until os.clock() - began > ARGV[%d] / 800
	return 'OK'
end)()`

// encode returns the commands that a server gets for a request.
func (h *History) encode(r request) [][]string {
	commands := each(r.commands, func(args []string) []string { return each(args, h.encodeArg) })
	switch {
	case r.wrapper == "MULTI":
		return slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
	case r.wrapper != "":
		return [][]string{encodeScript(r.wrapper, commands)}
	case commands[0][0] == "CAS":
		return [][]string{append([]string{"EVAL", casScript, "1"}, commands[0][1:]...)}
	case commands[0][0] == "LIMIT":
		return [][]string{append([]string{"EVAL", limitScript, "1"}, commands[0][1:]...)}
	}
	return commands
}

func (h *History) encodeArg(arg string) string {
	switch arg {
	case "a", "b":
		return h.keys[arg[0]-'a']
	case "b*": // a pattern of SORT, by which the element 0 names b
		return strings.TrimSuffix(h.keys[1], "0") + "*"
	}
	return strings.ReplaceAll(arg, ellipsis, h.filler)
}

// encodeScript returns a script that answers as EXEC would. Each command has one key, which comes first.
func encodeScript(eval string, commands [][]string) []string {
	var calls, keys, values []string
	for _, args := range commands {
		from := len(values) + 1
		keys, values = append(keys, args[1]), append(values, args[2:]...)
		call := fmt.Sprintf("redis.pcall('%s', KEYS[%d], unpack(ARGV, %d, %d))", args[0], len(keys), from, len(values))
		if args[0] == "SLOW" {
			call = fmt.Sprintf(slowCall, from)
		}
		calls = append(calls, call)
	}
	return slices.Concat([]string{eval, "return {" + strings.Join(calls, ", ") + "}", strconv.Itoa(len(keys))}, keys, values)
}

// decode returns the reply to each command of a request.
func (h *History) decode(r request, reply any) (texts []string, err error) {
	if r.wrapper == "MULTI" && reply == nil {
		return nil, nil
	}
	replies, _ := reply.([]any)
	if r.wrapper == "" {
		replies = []any{reply}
	}
	if refusal, is := reply.(redis.Error); is && r.wrapper != "" {
		return nil, refusal
	}
	if len(replies) != len(r.commands) {
		return nil, fmt.Errorf("%s", reply)
	}
	texts = make([]string, len(replies))
	for i := 0; i < len(texts) && err == nil; i++ {
		texts[i], err = h.formatReply(r.commands[i][0], replies[i])
	}
	return texts, err
}

// formatReply returns a reply as the model writes it. It fails on an error that the model never gives.
func (h *History) formatReply(command string, reply any) (_ string, err error) {
	switch r := reply.(type) {
	case nil:
		return null, nil
	case redis.Error:
		for _, known := range []string{wrongType, noSuchKey, notInteger} {
			if strings.HasPrefix(string(r), known) {
				return known, nil
			}
		}
		return "", r
	case int64:
		if command == "TTL" && r > 0 {
			reply = (r + numberUnit/2) / numberUnit * numberUnit
		}
	case []byte:
		if at := slices.Index(h.keys, string(r)); at >= 0 {
			return "ab"[at : at+1], nil
		}
		return strings.ReplaceAll(string(r), h.filler, ellipsis), nil
	case []any:
		items := make([]string, len(r))
		for i := 0; i < len(r) && err == nil; i++ {
			items[i], err = h.formatReply(command, r[i])
		}
		if slices.Contains([]string{"HVALS", "SMEMBERS", "SINTER", "SUNION", "SDIFF"}, command) {
			slices.Sort(items)
		}
		return array(items...), err
	}
	return fmt.Sprint(reply), nil
}
