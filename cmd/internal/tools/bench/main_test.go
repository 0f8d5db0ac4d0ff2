package main

import (
	"flag"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestFlagsChooseOneMeasurement(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"":                               "headline: 5 turns of 400ms, size 0",
		"-fill 9 -rounds 2 -seconds 0.5": "fill: 2 turns of 500ms, size 9",
		"-half -frozen":                  "-half and -frozen are two measurements",
		"-fill 0":                        "use a positive number",
		"-clients 0":                     "must be positive",
		"-uncached 16 -hashes -disk":     "uncached: 3 turns of 600ms, size 16",
		"-uncached 16 -value 0":          "must be positive",
		"-disk":                          "need -uncached",
		"-requests -rows GET -within 9m": "requests: 3 turns of 400ms",
		"-requests -rows (":              "missing closing )",
		"-rows GET":                      "-rows needs -requests",
		"tail":                           `"tail" is not a flag`,
	} {
		flags := flag.NewFlagSet("bench", flag.ContinueOnError)
		flags.SetOutput(io.Discard)
		m, o, err := parseFlags(flags, strings.Fields(args))
		got := fmt.Sprintf("%s: %d turns of %v, size %d", m.flag, o.Rounds, o.Turn, o.Size)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s", args, got)
		}
	}
}
