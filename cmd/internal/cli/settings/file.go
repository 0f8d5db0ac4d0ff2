package settings

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
	"github.com/peterbourgon/ff/v3"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

// maxConfigFile bounds a configuration file, in bytes.
const maxConfigFile = 4 << 20

// Sources returns the options that read the flags in fs from the environment and the
// configuration file, in that order of precedence.
func (s *Settings) Sources(fs *flag.FlagSet) []ff.Option {
	return []ff.Option{
		ff.WithEnvVarPrefix(cli.EnvPrefix),
		ff.WithConfigFileFlag("config"),
		ff.WithConfigFileParser(func(r io.Reader, set func(name, value string) error) error {
			text, err := readText(r)
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", s.File, err)
			case !isRedisConf(s.File, text):
				return parseTOML(bytes.NewReader(text), suggestFlags(fs, s.noteOverrides(fs, set)))
			case fs.Lookup("data-dir") == nil:
				return fmt.Errorf("%s is a redis.conf, and only dynaring serve takes one", s.File)
			}
			return s.applyRedisConf(fs, text, set)
		}),
	}
}

// suggestFlags wraps set so that its error for an unknown key names the closest flag in fs.
func suggestFlags(fs *flag.FlagSet, set func(name, value string) error) func(name, value string) error {
	return func(name, value string) error {
		err := set(name, value)
		if err == nil || fs.Lookup(name) != nil {
			return err
		}
		var names []string
		fs.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
		return fmt.Errorf("%w%s", err, cli.Suggest(name, names, ""))
	}
}

// noteOverrides wraps set so that it notes the lines of the file that the command line or the
// environment overrides.
func (s *Settings) noteOverrides(fs *flag.FlagSet, set func(name, value string) error) func(name, value string) error {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	return func(name, value string) error {
		if given[name] && differsFromFlag(fs, name, value) {
			s.Notes = append(s.Notes, "the line "+name+" has no effect: the command line, or "+
				envName(name)+" in the environment, says something else")
		}
		return set(name, value)
	}
}

// differsFromFlag reports whether a flag in fs has another value than a line of the file would give it.
func differsFromFlag(fs *flag.FlagSet, name, value string) bool {
	var line Settings
	one := flag.NewFlagSet("", flag.ContinueOnError)
	line.Register(one)
	f := one.Lookup(name)
	return f != nil && f.Value.Set(value) == nil && f.Value.String() != fs.Lookup(name).Value.String()
}

// dataIsRestored ends the error for a file that is no text. Such a file is often the data of a Redis.
const dataIsRestored = "a dump.rdb or a backup is loaded with dynaring restore"

// readText reads a file as editors save it: in UTF-8, or in UTF-16 with a byte order mark.
func readText(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)), maxConfigFile+1))
	switch {
	case err != nil:
		return nil, err
	case rdbfile.BeginsWithCommand(text): // as a redis.conf, each of its keys and values would be quoted in an error
		return nil, errors.New("it is an append-only file, not a configuration file: load it with dynaring restore")
	case len(text) > maxConfigFile:
		return nil, fmt.Errorf("it has more than %d MiB, which no configuration has; %s", maxConfigFile>>20, dataIsRestored)
	case bytes.IndexByte(text, 0) >= 0:
		return nil, fmt.Errorf("it has a zero byte: give a configuration file (TOML or redis.conf), saved as UTF-8; %s", dataIsRestored)
	}
	return text, nil
}

// statementTOML matches how a statement of a TOML file begins: KEY = or [TABLE].
var statementTOML = regexp.MustCompile(`^(\[|[\w.-]+\s*=|"[^"]*"\s*=|'[^']*'\s*=)`)

// isRedisConf reports whether a configuration file is a redis.conf, and not TOML: its name or its
// first statement tells.
func isRedisConf(file string, text []byte) bool {
	if strings.EqualFold(filepath.Ext(file), ".toml") {
		return false
	}
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' {
			return !statementTOML.Match(line)
		}
	}
	return false
}

// secretSetting matches the names of settings whose values are, or may contain, a secret.
var secretSetting = regexp.MustCompile(`(?i)pass|secret|auth|user|backup-to|endpoint|` + RedisConfigFlag)

// withoutSecret replaces an error of the TOML parser, which quotes the text, if that may be a secret.
func withoutSecret(err error, text []byte) error {
	bad, ok := errors.AsType[toml.ParseError](err)
	if !ok {
		return err
	}
	lines := bytes.Split(text, []byte("\n"))
	if at := bad.Position.Line; secretSetting.MatchString(bad.LastKey) || at >= 1 && at <= len(lines) && secretSetting.Match(lines[at-1]) {
		return fmt.Errorf(`line %d: write each key once, as key = "value", with \\ for \ and \" for "`, at)
	}
	return err
}

// repeatedFlags are set once for each element of a TOML list, because commas do not separate their values.
var repeatedFlags = []string{RedisConfigFlag, UserFlag, strict.ParameterName}

// parseTOML reads a flat TOML file: each key a flag, each value a string, a
// number, a boolean or a list of strings.
func parseTOML(r io.Reader, set func(name, value string) error) error {
	text, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	var lines map[string]any
	if err := toml.Unmarshal(text, &lines); err != nil {
		return fmt.Errorf("the config file is not valid TOML: %w", withoutSecret(err, text))
	}
	for name, value := range lines {
		values, ok := value.([]any)
		if !ok {
			values = []any{value}
		}
		texts := make([]string, len(values))
		for i, v := range values {
			switch v.(type) {
			case string, int64, float64, bool:
				texts[i] = fmt.Sprint(v)
			default:
				return fmt.Errorf("config file: %s: write a string, a number, true or false, or a list of strings", name)
			}
		}
		if !slices.Contains(repeatedFlags, name) {
			texts = []string{strings.Join(texts, ",")}
		}
		for _, text := range texts {
			if err := set(name, text); err != nil {
				return fmt.Errorf("config file: %w", err)
			}
		}
	}
	return nil
}
