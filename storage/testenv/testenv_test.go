package testenv

import (
	"flag"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

// recorder notes how a test ends.
type recorder struct {
	testing.TB
	name, outcome string
}

func (r *recorder) Name() string { return r.name }
func (r *recorder) Skip(...any)  { r.outcome = "skips"; runtime.Goexit() }
func (r *recorder) Fatal(...any) { r.outcome = "fails"; runtime.Goexit() }

func outcome(t *testing.T, name string, test func(testing.TB)) string {
	r := &recorder{t, name, "runs"}
	var done sync.WaitGroup
	done.Go(func() { test(r) })
	done.Wait()
	return r.outcome
}

func TestLevels(t *testing.T) {
	for _, name := range []string{"test.run", "test.short"} {
		defer flag.Set(name, flag.Lookup(name).Value.String())
	}
	outcome(t, "TestA", Short)
	for _, c := range []struct{ variable, run, short, medium, long string }{
		{"", "", "false", "skips", "skips"},
		{"", "TestAB", "false", "runs", "runs"},
		{"", "TestAB", "true", "runs", "skips"},
		{short, "TestAB", "false", "skips", "skips"},
		{medium, "", "false", "runs", "skips"},
		{long, "", "true", "runs", "runs"},
	} {
		t.Setenv(levelVariable, c.variable)
		flag.Set("test.run", c.run)
		flag.Set("test.short", c.short)
		if m, l := outcome(t, "TestAB", Medium), outcome(t, "TestAB", Long); m != c.medium || l != c.long {
			t.Errorf("%+v: a medium test %s, and a long one %s", c, m, l)
		}
		if got := outcome(t, "TestA/part", Medium); got != "runs" {
			t.Errorf("%+v: a part of a short test %s", c, got)
		}
	}
}

func TestSearch(t *testing.T) {
	install := func(dir, version string) string {
		path := filepath.Join(dir, "server")
		os.MkdirAll(dir, 0o755)
		if err := os.WriteFile(path, []byte("#!/bin/sh\necho v="+version+"; [ $1 != fail ]"), 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	first, second, cache := t.TempDir(), t.TempDir(), t.TempDir()
	t.Setenv("PATH", first+":"+second)
	t.Setenv("XDG_CACHE_HOME", cache)
	v8, v7, v9 := install(first, "8.7.0"), install(second, "7.0.15"), install(cache+"/dynaring/new/bin", "9.10.1")
	for p, want := range map[*Program]string{
		{Name: "server"}:                    v8,
		{Name: "server", Version: "7.0"}:    v7,
		{Name: "server", Version: "9.10"}:   v9,
		{Name: "server", Version: "9.1"}:    "",
		{Name: v7, Probe: []string{"pass"}}: v7,
		{Name: v7, Probe: []string{"fail"}}: "",
	} {
		if got, err := p.search(); got != want || (err == nil) != (want != "") {
			t.Errorf("%v: %q, %v; want %q", p, got, err, want)
		}
	}
}

func TestMissingProgram(t *testing.T) {
	for value, want := range map[string]string{"": "skips", "required": "fails"} {
		t.Setenv(programsVariable, value)
		if got := outcome(t, "TestA", func(t testing.TB) { Need(t, "no-such-program") }); got != want {
			t.Errorf("with %s=%s, a test %s", programsVariable, value, got)
		}
	}
}
