package progress

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"pgregory.net/rapid"
)

func TestPlainLines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		m := Start(&out, "copying", Keys)
		nextLine := func() { time.Sleep(lineInterval); synctest.Wait() }
		m.Add(5000)
		nextLine()
		m.SetTotal(20_000)
		m.Add(5000)
		m.SetStatus("lag 3ms")
		nextLine()
		m.Printf("skipped %s", "\x1b[2J\n")
		m.Set(25_000) // the total was an estimate
		nextLine()
		m.SetStep("40% written")
		nextLine()
		m.Begin("verifying", Bytes)
		m.SetTotal(1 << 30)
		nextLine()
		if took := m.Stop(); took != 5*lineInterval {
			t.Errorf("took %v", took)
		}
		nextLine()
		m.Stop()

		want := `copying: 5,000 keys, 1,000 keys/s
copying: 50%, 10,000 keys, 1,000 keys/s, 10s left, lag 3ms
skipped \x1b[2J\n
copying: 99%, 25,000 keys, 2,000 keys/s, lag 3ms
copying: 25,000 keys, 20s elapsed, 40% written
verifying: 0%, 0 B, 0 B/s
`
		if out.String() != want {
			t.Errorf("got\n%swant\n%s", &out, want)
		}
	})
}

func TestNoControlCharacterIsPrinted(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		key := string(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes")) + rapid.String().Draw(t, "text")
		for _, text := range []string{Quote(key), Escape(key), Quote(strings.Repeat(key, maxQuoted))} {
			if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
				t.Fatalf("got %q", text)
			}
		}
		if quoted := Quote(key); Escape(quoted) != quoted {
			t.Fatalf("%s is escaped twice", quoted)
		}
	})
}

func TestSummary(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	Summary(&out, "Done in "+Duration(2345*time.Millisecond)+".",
		"written", Count(1234, "key")+", "+Count(2, "library"), "skipped", "", "bad", Count(1, "key")+": "+Quote("a\tb"))
	want := "Done in 2.3s.\n  written  1,234 keys, 2 libraries\n  bad      1 key: \"a\\tb\"\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
