package main

import (
	"bytes"
	"context"
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
)

func TestMain(m *testing.M) {
	// `local` starts its nodes by running this binary. In a test binary, that must start a
	// node, and not the tests again.
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		main()
		return
	}
	testscript.Main(m, map[string]func(){"dynaring": main})
}

// TestScripts runs the command line as its user does.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{Dir: "testdata/script", RequireExplicitExec: true})
}

func TestRunExplainsInOneParagraph(t *testing.T) {
	var stdout, stderr bytes.Buffer
	code := run(context.Background(), []string{"serve", "--n", "0", "--durability", "never"}, &stdout, &stderr)
	if code != 1 || stdout.Len() > 0 {
		t.Errorf("exit code %d, stdout %q", code, stdout.String())
	}
	if got := stderr.String(); strings.Contains(got, "\n\n") || !strings.Contains(got, "--n 0") || !strings.Contains(got, "--durability \"never\"") {
		t.Errorf("stderr:\n%s", got)
	}
}

// TestConfigurationDocument keeps docs/reference/configuration.md complete.
func TestConfigurationDocument(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	var s settings.Settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	s.Register(fs)
	fs.VisitAll(func(f *flag.Flag) {
		row := regexp.MustCompile("(?m)^\\|[^|]*`--" + f.Name + "`[^|]*\\|([^|]*)\\|").FindSubmatch(text)
		if row == nil {
			t.Errorf("--%s has no row", f.Name)
			return
		}
		want := strings.ToLower(f.DefValue)
		if want == "false" {
			want = "off"
		}
		if !strings.Contains(strings.ToLower(string(row[1])), want) {
			t.Errorf("--%s: the row says default %q, it is %s", f.Name, row[1], f.DefValue)
		}
	})
}

// If no node answers, the command fails without a verdict.
func TestStatusOfUnreachableNode(t *testing.T) {
	var stdout, stderr bytes.Buffer
	if code := run(context.Background(), []string{"cluster", "status", "-a", "127.0.0.1:1"}, &stdout, &stderr); code != 1 || stdout.Len() > 0 {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout.String(), stderr.String())
	}
}
