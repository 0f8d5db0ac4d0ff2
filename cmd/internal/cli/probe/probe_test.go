package probe

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loadingNode answers as a node that is alive and not ready.
func loadingNode(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/ready" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	io.WriteString(w, `{"status": "loading", "reason": "not a member yet"}`)
}

func TestProbe(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(loadingNode))
	defer node.Close()
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer other.Close()
	broken := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	defer broken.Close()

	const loading = "loading: not a member yet"
	for _, c := range []struct{ args, stdout, err string }{
		{args: node.URL, stdout: loading + "\n"},
		{args: node.URL + "/", stdout: loading + "\n"},
		{args: node.Listener.Addr().String(), stdout: loading + "\n"},
		{args: "--ready " + node.URL, err: loading},
		{args: node.URL + "/ready", err: loading},
		{args: node.URL + " --ready", err: "after the flags"},
		{args: other.URL, err: "is not the HTTP port of a node"},
		{args: "http://u:secret@" + broken.Listener.Addr().String(), err: "no answer from the HTTP port"},
		{args: broken.URL, err: "--config /etc/dynaring/node.toml"},
		{args: "redis://u:secret@" + node.Listener.Addr().String(), err: "write the URL"},
	} {
		var stdout strings.Builder
		var message string
		if err := Command(&stdout).ParseAndRun(t.Context(), strings.Fields(c.args)); err != nil {
			message = err.Error()
		}
		if stdout.String() != c.stdout || (message == "") != (c.err == "") ||
			!strings.Contains(message, c.err) || strings.Contains(message, "secret") {
			t.Errorf("probe %s: stdout %q, error %q; want %q, %q", c.args, &stdout, message, c.stdout, c.err)
		}
	}
}

func TestPortIsFoundAsServeFindsIt(t *testing.T) {
	for _, c := range []struct{ name, variable, value, file, want string }{
		{name: "default", want: "127.0.0.1:8379"},
		{name: "derived", variable: "DYNARING_ADDR", value: "10.0.0.1:7001", want: "10.0.0.1:9001"},
		{name: "wildcard", variable: "DYNARING_HTTP_ADDR", value: "[::]:80", want: "127.0.0.1:80"},
		{name: "TLS only", file: "addr = 'off'\ntls-addr = ':6380'", want: "127.0.0.1:8380"},
		{name: "redis.conf", file: "port 6390\n", want: "127.0.0.1:8390"},
		{name: "precedence", variable: "DYNARING_ADDR", value: ":1", file: "addr = ':2'", want: "127.0.0.1:2001"},
		{name: "off", file: "http-addr = 'off'", want: "--http-addr is off"},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "node")
			if err := os.WriteFile(file, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Setenv("DYNARING_CONFIG", file)
			if c.variable != "" {
				t.Setenv(c.variable, c.value)
			}
			got, err := configuredAddr("")
			if got != c.want && (err == nil || !strings.HasPrefix(err.Error(), c.want)) {
				t.Errorf("got %q, %v; want %s", got, err, c.want)
			}
		})
	}
}
