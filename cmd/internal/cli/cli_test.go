package cli

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"
)

// Environment variables with our prefix that match no flag are refused, except those that other
// programs set for a service of this name.
func TestUnknownVariables(t *testing.T) {
	known := []string{"DYNARING_N", "DYNARING_DATA_DIR"}
	fine := []string{"PATH=/bin", "DYNARING_N=3", "DYNARING_DATA_DIR=d", "DYNARING=x", "DYNARING_TEST_PROGRAMS=required",
		"DYNARING_SERVICE_HOST=10.0.0.1", "DYNARING_SERVICE_PORT_REDIS=6379", "DYNARING_PORT=tcp://10.0.0.1:6379",
		"DYNARING_PORT_6379_TCP_ADDR=10.0.0.1", "DYNARING_0_PORT_6379_TCP=tcp://10.0.0.1:6379"}
	if err := unknownVariables(fine, known); err != nil {
		t.Error(err)
	}
	for _, line := range []string{"DYNARING_DATADIR=d", "DYNARING_n=3", "DYNARING_IMPORT=x", "DYNARING_"} {
		name, _, _ := strings.Cut(line, "=")
		if err := unknownVariables(append(fine, line), known); err == nil || !strings.Contains(err.Error(), name+",") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

// A URL that is quoted as a mistake loses its password.
func TestExplainHidesThePasswordOfAURL(t *testing.T) {
	for _, err := range []error{
		NoArgs([]string{"rediss://app:s3 cr@t@host:1"}),
		errors.New("flag provided but not defined: -uredis://:s3cret@host:1"),
	} {
		if got := Explain(err); strings.Contains(got, "s3") || !strings.Contains(got, "://…@host:1") {
			t.Errorf("got %s", got)
		}
	}
}

func TestExplainSaysWhatAFlagTakes(t *testing.T) {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	fs.Bool("quiet", false, "")
	if got := Explain(fmt.Errorf("DYNARING_QUIET: %w", fs.Set("quiet", "yes"))); !strings.Contains(got, "true or false") {
		t.Errorf("got %s", got)
	}
}

func TestShellQuote(t *testing.T) {
	for word, want := range map[string]string{"a/b-c.d_1:2,3=4": "a/b-c.d_1:2,3=4", "": "''", "a b": "'a b'", "it's": `'it'\''s'`} {
		if got := ShellQuote(word); got != want {
			t.Errorf("%q is written as %s, want %s", word, got, want)
		}
	}
}
