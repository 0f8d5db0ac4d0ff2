package keys

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command"
)

// The pattern of any key finds that key, whether it is looked up or scanned for.
func TestPatternOfAKeyMatchesIt(t *testing.T) {
	t.Parallel()
	piece := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{`\`, "*", "?", "[", "]", "\xff", "\n", `"`, `\x41`, "\ufffd"}))
	rapid.Check(t, func(t *rapid.T) {
		want := "k"
		for _, s := range rapid.SliceOf(piece).Draw(t, "pieces") {
			want += s
		}
		glob, key, exact := parsePattern(patternOf(want))
		if !exact || key != want || !command.Glob([]byte(glob), []byte(want)) || command.Glob([]byte(glob), []byte(want+"x")) {
			t.Fatalf("the pattern %q is the glob %q, the key %q, exact: %v", patternOf(want), glob, key, exact)
		}
	})
}

func TestParsePattern(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]string{
		`user:*`: `user:*`, `a?[b-d]`: `a?[b-d]`, `\x2a*`: `\**`, `\xff?`: "\xff?", `App\Models\User*`: `App\\Models\\User*`, `*\`: `*\`,
	} {
		if glob, _, exact := parsePattern(pattern); glob != want || exact {
			t.Errorf("%q is the glob %q, want %q; exact: %v", pattern, glob, want, exact)
		}
	}
}
