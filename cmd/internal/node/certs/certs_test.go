package certs

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/certs/certstest"
)

func writeCertificate(t *testing.T, f Files, from, to time.Time) {
	t.Helper()
	if err := certstest.WriteSelfSigned(f.Cert, f.Key, f.CA, from, to); err != nil {
		t.Fatal(err)
	}
}

func someFiles(t *testing.T) Files {
	dir := t.TempDir()
	return Files{filepath.Join(dir, "n1.pem"), filepath.Join(dir, "n1.key"), filepath.Join(dir, "ca.pem"), "127.0.0.1"}
}

// logBuffer is a log that can be read while it is written.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

// take returns what was logged since the last take.
func (l *logBuffer) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.b.Reset()
	return l.b.String()
}

// New files are loaded while the node runs. Invalid files are reported once, and change
// nothing.
func TestCertificatesAreReloaded(t *testing.T) {
	f := someFiles(t)
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		writeCertificate(t, f, now.Add(-time.Hour), now.Add(100*time.Hour))
		var log logBuffer
		c, err := New("n1", f, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		if got := log.take(); !strings.Contains(got, "expires=2000-01-05T04:00:00Z") {
			t.Errorf("at the start it logs %q", got)
		}
		go c.Run(t.Context())
		serial := func() int64 { return c.TLSConfig().Certificates[0].Leaf.SerialNumber.Int64() }
		first := serial()
		time.Sleep(time.Minute)
		if got := log.take(); got != "" || serial() != first {
			t.Errorf("nothing has changed, and it logs %q", got)
		}

		if err := os.WriteFile(f.Cert, []byte("half a certi"), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(pollEvery / 2)
		renewed := time.Now()
		writeCertificate(t, f, renewed, renewed.Add(100*time.Hour))
		time.Sleep(3 * pollEvery)
		if got := log.take(); serial() != renewed.Unix() || !strings.Contains(got, "use the new certificates") || strings.Contains(got, "ERROR") {
			t.Errorf("after new files certificate %d is used, and it logs %q", serial(), got)
		}

		if err := os.Remove(f.Key); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if got := log.take(); serial() != renewed.Unix() || strings.Count(got, "\n") != 1 || !strings.Contains(got, "--tls-key") {
			t.Errorf("without a key certificate %d is used, and it logs %q", serial(), got)
		}

		time.Sleep(time.Until(renewed.Add(81 * time.Hour)))
		if got, says := log.take(), c.Warning(); !strings.Contains(got, "expires on") || !strings.HasPrefix(says, "the certificate of n1 expires on ") {
			t.Errorf("before it expires it logs %q and says %q", got, says)
		}
		time.Sleep(24 * time.Hour)
		if got := log.take(); !strings.Contains(got, "has expired") {
			t.Errorf("when it has expired it logs %q", got)
		}
	})
}

// Mistakes in the files are named at the start.
func TestCertificateMistakes(t *testing.T) {
	now := time.Now()
	for want, spoil := range map[string]func(t *testing.T, f *Files){
		"belong together":          func(_ *testing.T, f *Files) { f.CA = "" },
		"--tls-key: open":          func(t *testing.T, f *Files) { os.Remove(f.Key) },
		"holds no PEM certificate": func(t *testing.T, f *Files) { os.WriteFile(f.CA, nil, 0o600) },
		"is of another certificate": func(t *testing.T, f *Files) {
			g := someFiles(t)
			writeCertificate(t, g, now, now.Add(time.Hour))
			f.Key = g.Key
		},
		"the key has a passphrase": func(t *testing.T, f *Files) {
			os.WriteFile(f.Key, []byte("-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n"), 0o600)
		},
		"subjectAltName=IP:10.0.0.1": func(_ *testing.T, f *Files) { f.Host = "10.0.0.1" },
		"expired on":                 func(t *testing.T, f *Files) { writeCertificate(t, *f, now.Add(-2*time.Hour), now.Add(-time.Hour)) },
	} {
		f := someFiles(t)
		writeCertificate(t, f, now.Add(-time.Minute), now.Add(time.Hour))
		if err := f.Validate(); err != nil {
			t.Fatal(err)
		}
		spoil(t, &f)
		if err := f.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}
