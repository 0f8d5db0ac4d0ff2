package admin

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/strict"
)

// memoryUnits are the units of memory sizes, in any case.
var memoryUnits = map[string]uint64{
	"": 1, "b": 1, "k": 1000, "kb": 1 << 10, "m": 1000 * 1000, "mb": 1 << 20, "g": 1000 * 1000 * 1000, "gb": 1 << 30,
}

// parseMemory reads a size as Redis does: without digits it is 0, and a number that is too
// large for 64 bits counts as the largest one.
func parseMemory(s string) (uint64, bool) {
	digits := len(s) - len(strings.TrimLeft(s, "0123456789"))
	unit, ok := memoryUnits[strings.ToLower(s[digits:])]
	if !ok {
		return 0, false
	}
	if digits == 0 {
		return 0, true
	}
	n, _ := strconv.ParseUint(s[:digits], 10, 64) // if out of range, n is the largest uint64
	return n * unit, true
}

// Checks of single parameters. Their errors have Redis's words.

func checkMemoryOrPercent(_, text string) (string, error) {
	if number, ok := strings.CutSuffix(text, "%"); ok {
		n, err := strconv.ParseUint(number, 10, 63)
		switch {
		case err != nil:
			return "", fault("argument must be a memory or percent value")
		case n > 100:
			return "", fault("percentage argument must be less or equal to 100")
		}
		return text, nil
	}
	n, ok := parseMemory(text)
	if !ok {
		return "", fault("argument must be a memory or percent value")
	}
	return strconv.FormatUint(n, 10), nil
}

// checkSave accepts pairs of two numbers: seconds, and changes.
func checkSave(_, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	numbers := strings.Split(text, " ")
	for i, s := range numbers {
		if n, err := command.ParseInt([]byte(s)); err != nil || n < int64(1-i%2) {
			return "", fault("Invalid save parameters")
		}
	}
	if len(numbers)%2 != 0 {
		return "", fault("Invalid save parameters")
	}
	return text, nil
}

// bufferClasses maps the names of the client classes in client-output-buffer-limit to their
// positions.
var bufferClasses = map[string]int{"normal": 0, "slave": 1, "replica": 1, "pubsub": 2}

// checkBufferLimit accepts groups of four: class, hard limit, soft limit and seconds. A
// class that the text does not name keeps its limits.
func checkBufferLimit(old, text string) (string, error) {
	if text == "" {
		return old, nil
	}
	given, result := strings.Split(text, " "), strings.Split(old, " ")
	if len(given)%4 != 0 {
		return "", fault("Wrong number of arguments in buffer limit configuration.")
	}
	for ; len(given) > 0; given = given[4:] {
		class, ok := bufferClasses[strings.ToLower(given[0])]
		if !ok {
			return "", fault("Invalid client class specified in buffer limit configuration.")
		}
		hard, ok1 := parseMemory(given[1])
		soft, ok2 := parseMemory(given[2])
		seconds, err := strconv.ParseUint(given[3], 10, 31)
		if !ok1 || !ok2 || err != nil {
			return "", fault("Error in hard, soft or soft_seconds setting in buffer limit configuration.")
		}
		result[4*class+1], result[4*class+2] = strconv.FormatUint(hard, 10), strconv.FormatUint(soft, 10)
		result[4*class+3] = strconv.FormatUint(seconds, 10)
	}
	return strings.Join(result, " "), nil
}

// eventClasses are the classes of keyspace events that the letter A stands for. It does not
// include the classes m and n. K and E are not classes, but say where events go.
const eventClasses = "g$lshzxetd"

// checkEvents returns the classes in the order in which Redis shows them, except that it leaves
// out n behind A: see shownEvents.
func checkEvents(_, text string) (string, error) {
	for _, c := range text {
		if !strings.ContainsRune(eventClasses+"AnKEm", c) {
			return "", fault("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
		}
	}
	text = strings.ReplaceAll(text, "A", eventClasses)
	order, out := eventClasses+"nKEm", ""
	if !strings.ContainsFunc(eventClasses, func(c rune) bool { return !strings.ContainsRune(text, c) }) {
		order, out = "nKEm", "A"
	}
	for _, c := range order {
		if strings.ContainsRune(text, c) {
			out += string(c)
		}
	}
	return out, nil
}

func shownEvents(value string) string {
	if strings.HasPrefix(value, "A") {
		return strings.Replace(value, "n", "", 1)
	}
	return value
}

func checkOOMValues(_, text string) (string, error) {
	const most = 2000
	values := strings.Split(text, " ")
	if len(values) != 3 {
		return "", fault("wrong number of arguments")
	}
	for _, v := range values {
		if n, err := command.ParseInt([]byte(v)); err != nil || n < -most || n > most {
			return "", faultf("Invalid oom-score-adj-values, elements must be between -%d and %d.", most, most)
		}
	}
	return text, nil
}

func checkPercentiles(_, text string) (string, error) {
	var all []string
	for s := range strings.FieldsSeq(text) {
		p, err := strconv.ParseFloat(s, 64)
		switch {
		case err != nil:
			return "", fault("Invalid latency-tracking-info-percentiles parameters")
		case !(p >= 0 && p <= 100):
			return "", fault("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]")
		}
		all = append(all, strconv.FormatFloat(p, 'f', -1, 64))
	}
	return strings.Join(all, " "), nil
}

func checkHostname(_, text string) (string, error) {
	for _, c := range text {
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '.') {
			return "", fault("Hostnames may only contain alphanumeric characters, hyphens or dots")
		}
	}
	return text, nil
}

// checkDefrag refuses to turn on active defragmentation, which Go's allocator cannot do. A
// Redis that was built without its own allocator refuses it with the same words.
func checkDefrag(_, text string) (string, error) {
	if text == yes {
		return "", fault("Active defragmentation cannot be enabled: it requires a Redis server compiled with a modified Jemalloc like the one shipped by default with the Redis source distribution")
	}
	return text, nil
}

// clampHz moves hz into Redis's bounds. As in Redis, that is not an error.
func clampHz(_, text string) (string, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	return strconv.FormatInt(min(max(n, 1), 500), 10), err
}

// maxDataSize matches a size in Redis's units, or in those of the other flags.
var maxDataSize = regexp.MustCompile(`^([0-9]+) ?(?:([kmgt])(i?b)?|b)?$`)

var fractionalSize = regexp.MustCompile(`^[0-9]*[.,][0-9]+ ?[a-zA-Z]+$`)

// minMaxData is the least bound. A smaller one most likely lacks its unit, and would evict all keys.
const minMaxData = 64 << 10

// checkMaxData is stricter than Redis: a size that is empty or wraps around must
// not become another bound.
func checkMaxData(_, text string) (string, error) {
	match := maxDataSize.FindStringSubmatch(strings.ToLower(text))
	if fractionalSize.MatchString(text) {
		return "", fault("argument must not have a fraction: use a smaller unit, as in 1536mb for 1.5gb")
	} else if match == nil {
		return "", fault("argument must be a memory value, such as 500mb or 20gb, or 0 for no limit")
	}
	unit, base := int64(1), int64(1000)
	if match[3] != "" {
		base = 1024
	}
	for range strings.Index(" kmgt", match[2]) {
		unit *= base
	}
	n, err := strconv.ParseInt(match[1], 10, 64)
	if err != nil || n > math.MaxInt64/4/unit {
		return "", fault("argument is too large")
	}
	if n > 0 && n*unit < minMaxData {
		return "", faultf("argument must be at least %dkb, or 0 for no limit: is a unit missing, as in 20gb?", minMaxData>>10)
	}
	return strconv.FormatInt(n*unit, 10), nil
}

// checkMaxmemory is checkMaxData, with Redis's error for what Redis refuses too.
func checkMaxmemory(old, text string) (string, error) {
	value, err := checkMaxData(old, text)
	if _, ok := parseMemory(text); err != nil && !ok {
		return "", fault("argument must be a memory value")
	}
	return value, err
}

// checkPolicy also takes the policies that Redis has added since the version whose error it gives.
func checkPolicy(_, text string) (string, error) {
	policy, err := maxdata.ParsePolicy(text)
	if err != nil {
		return "", fault("argument(s) must be one of the following: volatile-lru, volatile-lfu, volatile-random, volatile-ttl, " +
			"allkeys-lru, allkeys-lfu, allkeys-random, noeviction")
	}
	return policy.String(), nil
}

func checkDatabases(_, text string) (string, error) {
	databases, err := maxdata.ParseDatabases(text)
	if err != nil {
		return "", fault("argument " + err.Error())
	}
	return databases.String(), nil
}

func checkStrictPrefixes(_, text string) (string, error) {
	prefixes, err := strict.Parse(text)
	if err != nil {
		return "", fault("argument " + err.Error())
	}
	return prefixes.String(), nil
}
