package testenv

import (
	"flag"
	"fmt"
	"os"
	"path"
	"sync"
	"testing"
)

// levelVariable names the level of a run. Each level includes the tests of the shorter ones.
const levelVariable = "DYNARING_TEST_LEVEL"

const (
	short  = "short"
	medium = "medium"
	long   = "long"
)

// level returns the level of this run. Without the variable, a test that -run selects is asked for,
// however long it takes.
func level() string {
	switch name := os.Getenv(levelVariable); {
	case name == short, name == medium, name == long:
		return name
	case name != "":
		panic(fmt.Sprintf("%s=%s: use %s, %s or %s", levelVariable, name, short, medium, long))
	case flag.Lookup("test.run").Value.String() == "":
		return short
	case testing.Short():
		return medium
	}
	return long
}

// LeftToMedium is the message of a test that [Medium] skips.
const LeftToMedium = "left to make test-medium"

// shortTests has the names of the tests that have called Short.
var shortTests sync.Map

// Short runs a test and its subtests at every level, although their helpers call [Medium].
func Short(t testing.TB) { shortTests.Store(t.Name(), true) }

// Medium leaves a test out of make test and of a plain go test. CI runs it.
func Medium(t testing.TB) {
	t.Helper()
	for name := t.Name(); name != "."; name = path.Dir(name) {
		if _, ok := shortTests.Load(name); ok {
			return
		}
	}
	if level() == short {
		t.Skip(LeftToMedium)
	}
}

// Long leaves a test to make release-check. CI does not run it, so it should check little that other
// tests do not.
func Long(t testing.TB) {
	t.Helper()
	if !IsLong() {
		t.Skip("left to make release-check")
	}
}

// IsLong reports whether long tests run. A test may then try more cases, or judge real time.
func IsLong() bool { return level() == long }
