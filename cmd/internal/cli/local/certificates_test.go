package local

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/certs"
)

// Each run keeps the certificates that are still good, and replaces the others.
func TestCertificatesAreKeptOrRenewed(t *testing.T) {
	t.Parallel()
	c, now := certificatesIn(t.TempDir()), time.Now()
	contents := map[string][]byte{}
	ensure := func(at time.Time, want ...string) {
		t.Helper()
		if err := c.ensure(at); err != nil {
			t.Fatal(err)
		}
		var issued []string
		for _, p := range []keyPair{c.authority, c.node, c.client} {
			if text, _ := os.ReadFile(p.cert); !bytes.Equal(text, contents[p.cert]) {
				contents[p.cert], issued = text, append(issued, filepath.Base(p.cert))
			}
			if info, err := os.Stat(p.key); err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("%s: %v, %v", p.key, info, err)
			}
		}
		if !slices.Equal(issued, want) {
			t.Errorf("issued %v, want %v", issued, want)
		}
	}
	ensure(now.Add(-authorityLifetime-leafLifetime), "ca.crt", "node.crt", "client.crt")
	ensure(now.Add(-2*leafLifetime), "node.crt", "client.crt")
	ensure(now, "ca.crt", "node.crt", "client.crt")
	ensure(now)
	if err := os.WriteFile(c.node.key, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	ensure(now, "node.crt")
	if err := os.Remove(c.authority.key); err != nil {
		t.Fatal(err)
	}
	ensure(now, "ca.crt", "node.crt", "client.crt")
	if err := (certs.Files{Cert: c.peer.cert, Key: c.peer.key, CA: c.peerAuthority.cert, Host: host}).Validate(); err != nil {
		t.Error(err)
	}
}
