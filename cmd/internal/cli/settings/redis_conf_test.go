package settings

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/cockroachdb/datadriven"
	"github.com/peterbourgon/ff/v3"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/resp/admin"
)

// whatServeReads returns what serve makes of its arguments: flags, parameters and notes, or the
// error.
func whatServeReads(dir string, args []string) string {
	var s Settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	fs.SetOutput(&bytes.Buffer{})
	s.Register(fs)
	err := ff.Parse(fs, args, s.Sources(fs)...)
	s.Resolve(fs)
	if err != nil {
		return strings.ReplaceAll(cli.Explain(err), dir+"/", "")
	}
	var out strings.Builder
	fs.Visit(func(f *flag.Flag) {
		if f.Name != "config" && f.Name != RedisConfigFlag {
			fmt.Fprintf(&out, "--%s %s\n", f.Name, f.Value)
		}
	})
	for _, p := range s.Node.RedisConfig {
		fmt.Fprintf(&out, "%s %q\n", p.Name, p.Value)
	}
	for _, l := range s.Node.Users.Lines {
		fmt.Fprintf(&out, "%s:%d: user %s\n", l.File, l.Number, l.Words[1])
	}
	if len(s.Unused) > 0 {
		fmt.Fprintln(&out, "no effect:", strings.Join(s.Unused, " "))
	}
	if strings.HasSuffix(s.File, ".conf") && !s.Node.NoDebug {
		fmt.Fprintln(&out, "DEBUG is allowed")
	}
	for _, note := range s.Notes {
		fmt.Fprintln(&out, "warning:", note)
	}
	if err := s.Node.Validate(); err != nil {
		fmt.Fprintln(&out, cli.Explain(err))
	}
	return cmp.Or(strings.ReplaceAll(out.String(), dir+"/", ""), "nothing")
}

// TestRedisConf reads each example as the file redis.conf, after the flags that it may name. "file"
// writes another file beside it.
func TestRedisConf(t *testing.T) {
	dir := t.TempDir()
	datadriven.RunTest(t, "testdata/redis_conf", func(t *testing.T, d *datadriven.TestData) string {
		name := "redis.conf"
		if d.Cmd == "file" {
			name = d.CmdArgs[0].Key
		}
		text := strings.ReplaceAll(d.Input, "DIR", dir)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if d.Cmd == "file" {
			return ""
		}
		args := []string{"--config", filepath.Join(dir, name)}
		for _, a := range d.CmdArgs {
			args = append(args, "--"+a.Key, strings.Trim(a.Vals[0], `"`))
		}
		return whatServeReads(dir, args)
	})
}

// Files are read as editors save them.
func TestConfigFileEncodings(t *testing.T) {
	wide := func(order binary.AppendByteOrder, text string) (b []byte) {
		for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
			b = order.AppendUint16(b, unit)
		}
		return b
	}
	for name, text := range map[string]string{
		"redis.conf": "# größer\nbind 127.0.0.1\nrequirepass grün\n", "n1.toml": "# größer\nrequirepass = \"grün\"\n",
	} {
		for form, file := range map[string][]byte{
			"as it is": []byte(text), "a byte order mark": []byte("\ufeff" + text), "no end": []byte(strings.TrimSpace(text)),
			"CRLF": []byte(strings.ReplaceAll(text, "\n", "\r\n")), "blanks": []byte(strings.ReplaceAll(text, "\n", " \t\n\n")),
			"UTF-16LE": wide(binary.LittleEndian, text), "UTF-16BE": wide(binary.BigEndian, text),
		} {
			path := filepath.Join(t.TempDir(), name)
			if err := os.WriteFile(path, file, 0o600); err != nil {
				t.Fatal(err)
			}
			if got := whatServeReads("", []string{"--config", path}); !strings.Contains(got, "--requirepass grün\n") {
				t.Errorf("%s, %s: %s", name, form, got)
			}
		}
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, wide(binary.LittleEndian, text)[2:], 0o600); err != nil {
			t.Fatal(err)
		}
		if got := whatServeReads("", []string{"--config", path}); !strings.Contains(got, "saved as UTF-8") {
			t.Errorf("%s, UTF-16 without a mark: %s", name, got)
		}
	}
}

// Typographic quotes and no-break spaces are reported.
func TestRedisConfTypeset(t *testing.T) {
	for text, want := range map[string]string{
		"port\u00a06380":             "redis.conf:2: it has a no-break space",
		"requirepass “secret”":       "redis.conf:2: write plain quotes in place of “",
		"requirepass gr\xfcn":        "redis.conf:2: it is not in UTF-8",
		"# gr\xfcn\rrequirepass new": "",
	} {
		var lines redisLines
		lines.read("redis.conf", []byte("bind 127.0.0.1\n"+text))
		if got := errors.Join(lines.errs...); want == "" && (got != nil || len(lines.all) != 2) || want != "" && (got == nil || !strings.HasPrefix(got.Error(), want)) {
			t.Errorf("%q: %v", text, got)
		}
	}
}

// A file that a redis-server could read stays one.
func TestRewriteAddsOnlyNamesOfRedis(t *testing.T) {
	set := []admin.Parameter{
		{Name: "max-data", Value: "1048576"}, {Name: "evict-databases", Value: "1"}, {Name: "maxmemory-policy", Value: "allkeys-lru"},
		{Name: "strict-prefixes", Value: "lock: stock:"},
	}
	for old, want := range map[string]string{
		"hz 5\n":                  "hz 5\nmaxmemory-policy allkeys-lru\n",
		"strict-prefixes a: b:\n": "strict-prefixes \"lock: stock:\"\nmaxmemory-policy allkeys-lru\n",
		"max-data 5mb\n":          "max-data 1048576\nmaxmemory-policy allkeys-lru\n",
	} {
		if got, err := rewriteRedis("redis.conf", []byte(old), set); err != nil || string(got) != want {
			t.Errorf("%q becomes %q, %v", old, got, err)
		}
	}
}

// What CONFIG REWRITE writes is what the next start reads, and the other lines stay.
func TestRewriteRedisConf(t *testing.T) {
	old := "# mine\r\nbind 127.0.0.1\r\nTIMEOUT 1\ntimeout 2\nsave 900 1\nsave 300 10\nmaxmemory 1gb\nrequirepass old\ninclude more\nhz 5"
	got, err := rewriteRedis("redis.conf", []byte(old), []admin.Parameter{
		{Name: "timeout", Value: "300"}, {Name: "hz", Value: "20"}, {Name: "requirepass", Value: "new"},
		{Name: "save", Value: "900 1 300 10"}, {Name: "maxmemory", Value: "1073741824"}, {Name: "oom-score-adj-values", Value: "0 1 2"},
	})
	if want := "# mine\r\nbind 127.0.0.1\r\nsave 900 1\nsave 300 10\nmaxmemory 1gb\ninclude more\nhz 20\ntimeout 300\nrequirepass new\noom-score-adj-values 0 1 2\n"; err != nil || string(got) != want {
		t.Errorf("%q, %v", got, err)
	}
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.OneOf(rapid.StringN(1, 20, 60), rapid.Map(rapid.SliceOfN(rapid.Byte(), 1, 20), func(b []byte) string { return string(b) }),
			rapid.SampledFrom([]string{"no\u00a0break", "“x”"})).Draw(t, "value")
		text, err := rewriteRedis("redis.conf", []byte("requirepass x\n"), []admin.Parameter{{Name: "requirepass", Value: want}})
		if err != nil {
			t.Fatal(err)
		}
		var lines redisLines
		lines.read("redis.conf", text)
		if len(lines.all) != 1 || lines.all[0].value() != want {
			t.Fatalf("%q is read as %v", text, lines.all)
		}
	})
}

// FuzzRedisConf: no text makes the reader panic, and every error names its file and line.
func FuzzRedisConf(f *testing.F) {
	f.Add("port 6380\nrequirepass \"a\\x00b\"\nsave 900 1\nuser default on nopass +@all\n")
	f.Add("bind * -::*\nappendonly yes\ndir ''\nreplicaof no one\nclient-output-buffer-limit pubsub 1 1 1")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(strings.ToLower(text), "include") {
			t.Skip("it would read other files")
		}
		var s Settings
		fs := flag.NewFlagSet("serve", flag.ContinueOnError)
		s.Register(fs)
		s.File = "redis.conf"
		if err := s.applyRedisConf(fs, []byte(text), fs.Set); err != nil && !strings.HasPrefix(err.Error(), "redis.conf:") {
			t.Fatal(err)
		}
	})
}
