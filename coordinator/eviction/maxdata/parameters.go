package maxdata

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

// Parameters are settings as CONFIG GET shows them: values by name.
type Parameters map[string]string

// The names of the parameters.
const (
	MaxDataName   = "max-data"
	PolicyName    = "maxmemory-policy"
	DatabasesName = "evict-databases"
	logFactorName = "lfu-log-factor"
	decayTimeName = "lfu-decay-time"
)

// ParameterNames are the parameters of CONFIG that have one value for the whole cluster.
var ParameterNames = []string{MaxDataName, PolicyName, DatabasesName, logFactorName, decayTimeName}

// Parameters returns all of the settings.
func (s *Settings) Parameters() Parameters {
	return Parameters{
		MaxDataName: strconv.FormatInt(s.MaxData, 10), PolicyName: s.Policy.String(), DatabasesName: s.Databases.String(),
		logFactorName: strconv.Itoa(s.LFULogFactor),
		decayTimeName: strconv.FormatInt(int64(s.LFUDecay/time.Minute), 10),
	}
}

// maxDecayMinutes keeps lfu-decay-time within a time.Duration.
const maxDecayMinutes = 100 * 365 * 24 * 60

// Settings returns the defaults, changed by the parameters. It ignores names that it does not
// know, which a later release may have added.
func (p Parameters) Settings() (*Settings, error) {
	s := Defaults()
	var errs []error
	for name, value := range p {
		var err error
		switch name {
		case MaxDataName:
			s.MaxData, err = strconv.ParseInt(value, 10, 64)
		case PolicyName:
			s.Policy, err = ParsePolicy(value)
		case DatabasesName:
			s.Databases, err = ParseDatabases(value)
		case logFactorName:
			s.LFULogFactor, err = strconv.Atoi(value)
		case decayTimeName:
			var minutes int
			minutes, err = strconv.Atoi(value)
			s.LFUDecay = time.Duration(min(minutes, maxDecayMinutes)) * time.Minute
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return s, errors.Join(errs...)
}
