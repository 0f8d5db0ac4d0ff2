package sandbox

import (
	"strings"
	"testing"
)

func TestContainerIsConfined(t *testing.T) {
	t.Parallel()
	n := NewNetwork(t)
	n.SetName("peer.example", n.gateway.Addr())
	c := n.Create(t, Spec{Hostname: "box", Search: []string{"example"}, ReadOnlyRoot: true})
	for command, want := range map[string]string{
		"/bin/sh":                         "no such file",
		"dynaring serve":                  "read-only file system",
		"dynaring probe http://peer:1":    n.gateway.Addr() + ":1: connect: connection refused",
		"dynaring probe http://missing:1": "no such host",
	} {
		output, err := c.Exec(t.Context(), strings.Fields(command)...)
		if err == nil || !strings.Contains(output+err.Error(), want) {
			t.Errorf("%s: %v, %q; want an error with %q", command, err, output, want)
		}
	}
}
