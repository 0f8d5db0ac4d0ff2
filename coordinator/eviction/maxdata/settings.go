package maxdata

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Settings are the same on all nodes of a cluster. A published value is never changed.
type Settings struct {
	MaxData   int64     // max-data: bytes of live data on each node; 0: no bound
	Policy    Policy    // maxmemory-policy
	Databases Databases // evict-databases

	LFULogFactor int           // lfu-log-factor
	LFUDecay     time.Duration // lfu-decay-time; 0: counters do not decay
}

// Defaults returns the settings of a new cluster, which are Redis's.
func Defaults() *Settings { return &Settings{LFULogFactor: 10, LFUDecay: time.Minute} }

// Evicts reports whether keys are evicted from a node that is over the bound.
func (s *Settings) Evicts() bool { return s.MaxData > 0 && s.Policy != NoEviction }

// Policy says which keys are evicted first.
type Policy uint8

// The values of maxmemory-policy.
const (
	NoEviction Policy = iota
	AllKeysLRU
	AllKeysLFU
	AllKeysLRM
	AllKeysRandom
	VolatileLRU
	VolatileLFU
	VolatileLRM
	VolatileRandom
	VolatileTTL
)

var policyNames = []string{
	"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-lrm", "allkeys-random",
	"volatile-lru", "volatile-lfu", "volatile-lrm", "volatile-random", "volatile-ttl",
}

// ParsePolicy returns the policy with a name, in any case.
func ParsePolicy(name string) (Policy, error) {
	i := slices.Index(policyNames, strings.ToLower(name))
	if i < 0 {
		return 0, fmt.Errorf("must be one of %s", strings.Join(policyNames, ", "))
	}
	return Policy(i), nil
}

// String returns Redis's name of the policy.
func (p Policy) String() string { return policyNames[p] }

// IsVolatile reports whether the policy evicts only keys that have an expiry.
func (p Policy) IsVolatile() bool { return p >= VolatileLRU }

// IsLRU reports whether the policy evicts the least recently used keys.
func (p Policy) IsLRU() bool { return p == AllKeysLRU || p == VolatileLRU }

// IsLFU reports whether the policy evicts the least frequently used keys.
func (p Policy) IsLFU() bool { return p == AllKeysLFU || p == VolatileLFU }

// IsLRM reports whether the policy evicts the least recently modified keys.
func (p Policy) IsLRM() bool { return p == AllKeysLRM || p == VolatileLRM }

// Databases is a set of databases. The zero value contains all of them.
type Databases struct{ excluded [256]bool }

const allDatabases = "all"

var errDatabases = errors.New("must be 'all', or numbers of databases and ranges of them, such as 0,2-5")

// ParseDatabases reads "all", or numbers and ranges that commas or blanks separate: "0,2-5".
func ParseDatabases(text string) (Databases, error) {
	var d Databases
	if strings.EqualFold(text, allDatabases) {
		return d, nil
	}
	items := strings.Fields(strings.ReplaceAll(text, ",", " "))
	if len(items) == 0 {
		return d, errDatabases
	}
	for db := range d.excluded {
		d.excluded[db] = true
	}
	for _, item := range items {
		from, to, isRange := strings.Cut(item, "-")
		if !isRange {
			to = from
		}
		first, errFirst := strconv.ParseUint(from, 10, 8)
		last, errLast := strconv.ParseUint(to, 10, 8)
		if errFirst != nil || errLast != nil || first > last {
			return Databases{}, errDatabases
		}
		clear(d.excluded[first : last+1])
	}
	return d, nil
}

// Contains reports whether a database is in the set.
func (d *Databases) Contains(db uint8) bool { return !d.excluded[db] }

// Exclude takes some databases out of the set.
func (d *Databases) Exclude(some func(db uint8) bool) {
	for db := range d.excluded {
		d.excluded[db] = d.excluded[db] || some(uint8(db))
	}
}

// String returns the set in the form that ParseDatabases reads.
func (d Databases) String() string {
	if d == (Databases{}) {
		return allDatabases
	}
	var numbers []string
	for db, excluded := range d.excluded {
		if !excluded {
			numbers = append(numbers, strconv.Itoa(db))
		}
	}
	return strings.Join(numbers, ",")
}
