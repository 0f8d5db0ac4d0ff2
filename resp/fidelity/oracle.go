package fidelity

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// Release names a server that is newer than Redis 7.0. The zero value is the redis-server in PATH.
type Release struct {
	Product string // "redis" or "valkey"
	Major   int
}

// The releases whose newer commands are compared.
var (
	Redis8  = Release{"redis", 8}
	Valkey9 = Release{"valkey", 9}
)

// parseRelease reads a product and a major version, such as "redis 8".
func parseRelease(text string) (Release, error) {
	for _, r := range []Release{Redis8, Valkey9} {
		if text == r.String() {
			return r, nil
		}
	}
	return Release{}, fmt.Errorf("unknown server %q: name %q or %q", text, Redis8, Valkey9)
}

func (r Release) String() string {
	if r == (Release{}) {
		return "redis"
	}
	return fmt.Sprint(r.Product, " ", r.Major)
}

// versionLine matches what a server prints for --version.
var versionLine = regexp.MustCompile(`^(\w+) server v=(\d+)\.`)

// Program returns the path of the release's server. A newer release is looked for in
// DYNARING_TEST_SERVERS, a list of programs in the format of PATH.
func (r Release) Program() (string, error) {
	if r == (Release{}) {
		return exec.LookPath("redis-server")
	}
	for _, program := range filepath.SplitList(os.Getenv("DYNARING_TEST_SERVERS")) {
		out, err := exec.Command(program, "--version").Output()
		if err != nil {
			return "", fmt.Errorf("DYNARING_TEST_SERVERS: %s: %w", program, err)
		}
		m := versionLine.FindStringSubmatch(string(out))
		if m != nil && strings.EqualFold(m[1], r.Product) && m[2] == strconv.Itoa(r.Major) {
			return program, nil
		}
	}
	return "", fmt.Errorf("DYNARING_TEST_SERVERS lists no server of %s", r)
}
