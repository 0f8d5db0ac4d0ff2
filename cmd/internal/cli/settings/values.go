package settings

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/resp/admin"
)

// yesNo is a flag in redis.conf's spelling.
type yesNo bool

func (v *yesNo) String() string {
	if *v {
		return "yes"
	}
	return "no"
}

func (v *yesNo) Set(s string) error {
	switch strings.ToLower(s) {
	case "yes", "true", "on", "1":
		*v = true
	case "no", "false", "off", "0":
		*v = false
	default:
		return errors.New("use yes or no")
	}
	return nil
}

// oneOf is a flag whose value is one of some words, in upper or lower case.
type oneOf struct {
	value *string
	words []string
}

func (v oneOf) String() string {
	if v.value == nil {
		return ""
	}
	return *v.value
}

func (v oneOf) Set(s string) error {
	i := slices.IndexFunc(v.words, func(word string) bool { return strings.EqualFold(word, s) })
	if i < 0 {
		return errors.New("use one of " + strings.Join(v.words, ", "))
	}
	*v.value = v.words[i]
	return nil
}

// permissions is a flag of a file's permissions, in octal digits; 0: none are set.
type permissions fs.FileMode

func (v *permissions) String() string {
	if *v == 0 {
		return ""
	}
	return strconv.FormatUint(uint64(*v), 8)
}

func (v *permissions) Set(s string) error {
	n, err := strconv.ParseUint(strings.TrimSpace(s), 8, 9)
	if err != nil && s != "" {
		return errors.New("write three octal digits, as in 770")
	}
	*v = permissions(n)
	return nil
}

// period is a flag of a time span.
type period time.Duration

func (v *period) String() string { return time.Duration(*v).String() }

func (v *period) Set(s string) error {
	d, err := time.ParseDuration(strings.TrimSpace(s))
	if err != nil {
		return errors.New("write a time as 500ms or 2s")
	}
	*v = period(d)
	return nil
}

// orOff is a period or a size that may be 0, written as off.
type orOff struct {
	flag.Value
	mistake string // the error for everything else
}

const off = "off"

func (v orOff) String() string {
	if text := v.Value.String(); text != "0s" && text != "0" {
		return text
	}
	return off
}

func (v orOff) Set(s string) error {
	if strings.TrimSpace(s) == off {
		s = "0"
	}
	if v.Value.Set(s) != nil {
		return errors.New(v.mistake)
	}
	return nil
}

// list is a flag of comma separated words, which may also be repeated. An
// empty value empties it.
type list []string

func (v *list) String() string { return strings.Join(*v, ",") }

func (v *list) Set(s string) error {
	if s == "" {
		*v = nil
	}
	for word := range strings.SplitSeq(s, ",") {
		if word = strings.TrimSpace(word); word != "" {
			*v = append(*v, word)
		}
	}
	return nil
}

// addresses is a flag of one or more comma separated addresses.
type addresses struct {
	first *string
	also  *[]string
}

func (v addresses) String() string {
	if v.first == nil {
		return ""
	}
	return strings.Join(append([]string{*v.first}, *v.also...), ",")
}

func (v addresses) Set(s string) error {
	if s == "" && *v.first == "" {
		return nil // an empty variable of the environment, for a port that is off by default
	}
	var all list
	if err := all.Set(s); err != nil || len(all) == 0 {
		return errors.New("write it as host:port")
	}
	*v.first, *v.also = all[0], all[1:]
	return nil
}

// size is a flag of bytes: a number, optionally with a binary unit.
type size int64

// units are sorted so that the first that divides a size is printed.
var units = []struct {
	name, short string
	bytes       int64
}{
	{"GiB", "gb", 1 << 30},
	{"MiB", "mb", 1 << 20},
	{"KiB", "kb", 1 << 10},
}

func (v *size) String() string {
	for _, u := range units {
		if n := int64(*v); n != 0 && n%u.bytes == 0 {
			return strconv.FormatInt(n/u.bytes, 10) + u.name
		}
	}
	return strconv.FormatInt(int64(*v), 10)
}

func (v *size) Set(s string) error {
	number, scale := strings.ToLower(strings.TrimSpace(s)), int64(1)
	for _, u := range units {
		for _, name := range []string{strings.ToLower(u.name), u.short} {
			if rest, ok := strings.CutSuffix(number, name); ok {
				number, scale = strings.TrimSpace(rest), u.bytes
			}
		}
	}
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n < 0 || n > math.MaxInt64/scale {
		return fmt.Errorf("write a size as 65536, 64KiB, 64MiB or 1GiB")
	}
	*v = size(n * scale)
	return nil
}

// requestMemory is the value of --request-memory, or unsetSize.
type requestMemory int64

func (v *requestMemory) String() string {
	if *v == unsetSize {
		return "what the caches leave"
	}
	return (*size)(v).String()
}

func (v *requestMemory) Set(s string) error { return (*size)(v).Set(s) }

// cacheSize is the size of the caches, or unsetSize.
type cacheSize int64

// unsetSize is the value of --cache or --request-memory when it is not set.
const unsetSize = math.MinInt64

func (v *cacheSize) String() string {
	if *v == unsetSize {
		return "an eighth of the memory"
	}
	return (*size)(v).String()
}

func (v *cacheSize) Set(s string) error { return (*size)(v).Set(s) }

// parameters is a flag that may be repeated. Each line of a value is a parameter, written as in
// redis.conf.
type parameters []admin.Parameter

func (v *parameters) String() string {
	lines := make([]string, len(*v))
	for i, p := range *v {
		lines[i] = p.Name + " " + strconv.Quote(p.Value)
	}
	return strings.Join(lines, "\n")
}

func (v *parameters) Set(s string) error {
	for line := range strings.SplitSeq(strings.TrimSpace(s), "\n") {
		if err := v.addLine(line); err != nil {
			return err
		}
	}
	return nil
}

func (v *parameters) addLine(s string) error {
	name, value, ok := strings.Cut(strings.TrimSpace(s), " ")
	if !ok {
		return fmt.Errorf(`write it as in redis.conf: "slowlog-max-len 1000"`)
	}
	if flag := parameterFlags[strings.ToLower(name)]; flag != "" && !isClientTLSFlag(flag) {
		return fmt.Errorf("set --%s instead", flag)
	}
	value = strings.TrimSpace(value)
	if unquoted, err := strconv.Unquote(value); err == nil {
		value = unquoted
	}
	*v = append(*v, admin.Parameter{Name: name, Value: value})
	return nil
}

// parameterValue is the flag for a parameter of CONFIG, which checks it. It may be empty.
type parameterValue struct {
	name  string
	value *string
}

func (p parameterValue) String() string {
	if p.value == nil {
		return ""
	}
	return *p.value
}

func (p parameterValue) Set(text string) error {
	draft, err := admin.NewDraft()
	if *p.value = ""; err != nil || text == "" {
		return err
	}
	if err := draft.Set(p.name, strings.TrimSpace(text)); err != nil {
		return err
	}
	*p.value = draft.Value(p.name)
	return nil
}

// prefixesValue is --strict-prefixes. Its repeats add up, because a prefix that is dropped leaves its keys unprotected.
type prefixesValue struct{ parameterValue }

func (p prefixesValue) Set(text string) error {
	return p.parameterValue.Set(strings.TrimSpace(p.String() + " " + text))
}
