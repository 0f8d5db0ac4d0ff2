package main

import (
	"bytes"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/peterbourgon/ff/v3"
	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/storage/testenv"
)

// This file tests what the packages install beside the program.

// loadConfiguration reads a configuration file as `dynaring serve` does.
func loadConfiguration(t *testing.T, text string) config.Config {
	t.Helper()
	file := filepath.Join(t.TempDir(), "node.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var s settings.Settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	s.Register(fs)
	if err := ff.Parse(fs, []string{"--config", file}, s.Sources(fs)...); err != nil {
		t.Fatal(err)
	}
	s.Resolve(fs)
	return s.Node
}

func TestPackagedConfiguration(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("../../packaging/node.toml")
	if err != nil {
		t.Fatal(err)
	}
	shipped := string(file)
	example := regexp.MustCompile(`(?m)^#([a-z0-9-]+ = )`)

	alone := loadConfiguration(t, shipped)
	if err := alone.Validate(); err != nil || alone.Addr != "127.0.0.1:6379" || !alone.ProtectedMode {
		t.Errorf("as shipped: address %s, protected mode %t, error %v", alone.Addr, alone.ProtectedMode, err)
	}

	// An unknown key, or a value of the wrong form, would not load.
	if all := loadConfiguration(t, example.ReplaceAllString(shipped, "$1")); all.Backups.To == "" {
		t.Error("the examples were not read")
	}

	start, end := strings.Index(shipped, "## A cluster"), strings.Index(shipped, "## Placement")
	cluster := shipped[:start] + example.ReplaceAllString(shipped[start:end], "$1")
	if member := loadConfiguration(t, cluster); member.Validate() == nil {
		t.Error("a member of a cluster is valid without its secret")
	}
	member := loadConfiguration(t, strings.ReplaceAll(cluster, `= ""`, `= "0123456789abcdef0123456789abcdef"`))
	if err := member.Validate(); err != nil || len(member.FirstNodes) != 3 {
		t.Errorf("as a member of a cluster: first nodes %v, error %v", member.FirstNodes, err)
	}
}

// printed returns the output of a command that must succeed.
func printed(t *testing.T, args ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	if code := run(t.Context(), args, &stdout, &stderr); code != 0 {
		t.Fatalf("%v: exit code %d: %s", args, code, &stderr)
	}
	return stdout.String()
}

// runProgram feeds a text to a program, and fails on any warning. It skips the test if the program
// is not installed.
func runProgram(t *testing.T, input, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(testenv.Need(t, name), args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("%s: %v\n%s", name, err, &stderr)
	}
	return string(out)
}

func TestReferenceHasEveryCommandAndFlag(t *testing.T) {
	t.Parallel()
	texts := map[string]string{
		"manual": strings.ReplaceAll(printed(t, "manual"), `\-`, "-"),
		"bash":   printed(t, "completion", "bash"),
		"zsh":    printed(t, "completion", "zsh"),
	}
	var check func(c *ffcli.Command, path string)
	check = func(c *ffcli.Command, path string) {
		wanted := []string{path}
		c.FlagSet.VisitAll(func(f *flag.Flag) { wanted = append(wanted, "-"+f.Name) })
		for _, word := range wanted {
			whole := regexp.MustCompile(regexp.QuoteMeta(word) + `[^\w-]`)
			for name, text := range texts {
				if !whole.MatchString(text) {
					t.Errorf("%s: %s lacks %s", path, name, word)
				}
			}
		}
		for _, sub := range c.Subcommands {
			check(sub, path+" "+sub.Name)
		}
	}
	check(rootCommand(cli.Output{Stdout: io.Discard, Stderr: io.Discard}, nil), "dynaring")
}

func TestManualPageIsValidRoff(t *testing.T) {
	t.Parallel()
	page := runProgram(t, printed(t, "manual"), "groff", "-man", "-Tascii", "-ww", "-P-cbou")
	for _, want := range []string{"--data-dir DIR", "--match 'user:*' --dry-run", "/etc/dynaring/node.toml"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestBashCompletes(t *testing.T) {
	t.Parallel()
	script := printed(t, "completion", "bash")
	for words, want := range map[string]string{
		`clu`:                         "cluster",
		`cluster st`:                  "status",
		`help cluster st`:             "status",
		`cluster status --wat`:        "--watch",
		`serve --data-d`:              "--data-dir",
		`serve --durability ''`:       "always one interval",
		`serve --durability =`:        "always one interval",
		`serve --protected-mode = n`:  "no",
		`serve --http-auth --log-l`:   "--log-level",
		`serve --name ''`:             "",
		`serve --config no`:           "(files)",
		`restore -a localhost dump.r`: "(files)",
		`completion ''`:               "bash zsh",
	} {
		got := runProgram(t, script+`
			compopt() { echo '(files)'; }
			COMP_WORDS=(dynaring `+words+`)
			COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
			_dynaring
			echo "${COMPREPLY[*]}"`, "bash")
		if got = strings.TrimSpace(got); got != want {
			t.Errorf("dynaring %s: got %q, want %q", words, got, want)
		}
	}
}

func TestZshChoosesTheCommand(t *testing.T) {
	t.Parallel()
	// zsh's own functions need a terminal. These print what they are given.
	script := `compdef() {}; _arguments() { print -rl -- "$@" }; _describe() { print -rl -- ${(P)2} }
` + printed(t, "completion", "zsh")
	for words, want := range map[string]string{
		`clu`:               "serve:Run one node.",
		`cluster st`:        "history:Show the membership history.",
		`cluster status --`: "*--watch[",
		`serve --dur`:       ":MODE:(always one interval)",
		`restore -a x du`:   "*:argument:_files",
	} {
		got := runProgram(t, script+"words=(dynaring "+words+"); CURRENT=$#words; _dynaring\n", "zsh", "-f")
		if !strings.Contains(got, want) {
			t.Errorf("dynaring %s: no %q in\n%s", words, want, got)
		}
	}
}
