package settings

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/BurntSushi/toml"

	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/storage/atomicfile"
)

// Process returns the process-level operations for CONFIG: the settings of the log, and
// rewriting the file.
func (s *Settings) Process() admin.Process {
	p := admin.Process{Level: new(slog.LevelVar), HidesUserData: new(atomic.Bool)}
	p.Level.Set(s.Node.LogLevel)
	p.HidesUserData.Store(s.Node.GivenValue(admin.HideUserDataName) == "yes")
	if s.File == "" {
		return p
	}
	p.ConfigFile, _ = filepath.Abs(s.File)
	file, start, n := p.ConfigFile, s.Node.RedisConfig, s.Node.N
	p.Rewrite = func(changed []admin.Parameter) error {
		// CONFIG SET takes any number, as in Redis, but the node has to start with its file.
		if err := admin.CheckMinReplicas(slices.Concat(start, changed), n); err != nil {
			return err
		}
		return rewriteFile(file, start, changed)
	}
	return p
}

// rewriteFile atomically writes changed parameters to the node's configuration file. The rest
// of the file stays as it is.
func rewriteFile(file string, start, changed []admin.Parameter) error {
	old, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	text, err := readText(bytes.NewReader(old))
	if err == nil && isRedisConf(file, text) {
		text, err = rewriteRedis(file, text, changed)
	} else if err == nil {
		text, err = rewriteTOML(text, start, changed)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return atomicfile.Replace(file, text)
}

// rewriteTOML returns the configuration file old with the changed parameters. start holds the
// parameters that --redis-config set when the node was started.
func rewriteTOML(old []byte, start, changed []admin.Parameter) ([]byte, error) {
	set := map[string]any{}
	var lines []any
	add := func(p admin.Parameter) {
		lines = append(slices.DeleteFunc(lines, func(l any) bool {
			name, _, _ := strings.Cut(fmt.Sprint(l), " ")
			return strings.EqualFold(name, p.Name)
		}), p.Name+" "+strconv.Quote(p.Value))
	}
	for _, p := range start {
		add(p)
	}
	for _, p := range changed {
		switch flag := parameterFlags[p.Name]; flag {
		case "":
			hasKey := slices.ContainsFunc(bytes.Split(old, []byte("\n")), func(line []byte) bool { return isKey(line, p.Name) })
			if hasKey && slices.Contains(ClusterFlags, p.Name) { // that key would win over a line
				set[p.Name] = p.Value
			} else {
				add(p)
			}
		case "log-level":
			set[flag] = admin.LevelOf(p.Value).String()
		case "max-clients", "max-value":
			n, err := strconv.ParseInt(p.Value, 10, 64)
			if err != nil {
				return nil, err
			}
			set[flag] = n
		default:
			set[flag] = p.Value
		}
	}
	if len(lines) > 0 {
		set[RedisConfigFlag] = lines
	}
	text := old
	for _, name := range slices.Sorted(maps.Keys(set)) {
		text = setLine(text, name, set[name])
	}
	return text, onlyChanged(old, text, set)
}

// setLine sets the value of a key in a flat TOML file: in its place if the key is there,
// else at the end.
func setLine(text []byte, name string, value any) []byte {
	line := encodeLine(name, value)
	var out bytes.Buffer
	lines, found := bytes.SplitAfter(text, []byte("\n")), false
	for i := 0; i < len(lines); i++ {
		if !isKey(lines[i], name) {
			out.Write(lines[i])
			continue
		}
		statement := lines[i] // the value may be a list that goes on in the next lines
		for i+1 < len(lines) && toml.Unmarshal(statement, &map[string]any{}) != nil {
			i++
			statement = append(statement[:len(statement):len(statement)], lines[i]...)
		}
		out.WriteString(line)
		found = true
	}
	if !found {
		if out.Len() > 0 && !bytes.HasSuffix(out.Bytes(), []byte("\n")) {
			out.WriteByte('\n')
		}
		out.WriteString(line)
	}
	return out.Bytes()
}

// isKey reports whether a line gives a key a value.
func isKey(line []byte, name string) bool {
	key, _, ok := strings.Cut(string(line), "=")
	return ok && strings.Trim(strings.TrimSpace(key), `"'`) == name
}

func encodeLine(name string, value any) string {
	var out bytes.Buffer
	if err := toml.NewEncoder(&out).Encode(map[string]any{name: value}); err != nil {
		return ""
	}
	return out.String()
}

// onlyChanged checks that a file now has the values in set, and otherwise those that it had
// before.
func onlyChanged(old, now []byte, set map[string]any) error {
	want, got := map[string]any{}, map[string]any{}
	if err := toml.Unmarshal(old, &want); err != nil {
		return err
	}
	if err := toml.Unmarshal(now, &got); err != nil {
		return fmt.Errorf("cannot be rewritten automatically: %w", err)
	}
	maps.Copy(want, set)
	if !reflect.DeepEqual(want, got) {
		return fmt.Errorf("cannot be rewritten automatically: write %v into it", set)
	}
	return nil
}
