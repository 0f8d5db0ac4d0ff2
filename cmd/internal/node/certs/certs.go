package certs

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
)

const (
	// pollEvery is how often the files are checked. A change is loaded only when two
	// consecutive checks see the same contents, because the files are replaced one at a time.
	pollEvery = 10 * time.Second
	// The expiry warning starts when less than expiryShare of a certificate's lifetime is left,
	// and at most maxExpiryNotice before the end. Automatic renewal happens earlier than that.
	expiryShare     = 0.2
	maxExpiryNotice = 30 * 24 * time.Hour
	// remindEvery is how often the expiry warning is logged.
	remindEvery = 24 * time.Hour
)

// Files are the files of --tls-cert, --tls-key and --tls-ca, and the host at which other nodes
// connect to this one.
type Files struct{ Cert, Key, CA, Host string }

// Validate reports files that are missing, and certificates that other nodes would refuse.
func (f Files) Validate() error {
	switch {
	case f.Cert == "" && f.Key == "" && f.CA == "":
		return nil
	case f.Cert == "" || f.Key == "" || f.CA == "":
		return errors.New("--tls-cert, --tls-key and --tls-ca belong together: set all three or none")
	case f.Host == "":
		return nil // the configuration reports the missing host
	}
	_, err := f.load()
	return err
}

// loaded is one consistent version of the files.
type loaded struct {
	files Files
	sum   [sha256.Size]byte // of their contents
	tls   *tls.Config       // for listening and for dialling
	ends  *x509.Certificate // the certificate of the chain that expires first
}

// read returns the contents of the files, and a checksum over all three.
func (f Files) read() (cert, key, ca []byte, sum [sha256.Size]byte, err error) {
	var errs []error
	all := sha256.New()
	read := func(flag, path string) []byte {
		b, err := os.ReadFile(path)
		if err != nil {
			errs = append(errs, fmt.Errorf("--%s: %w", flag, err))
		}
		one := sha256.Sum256(b)
		all.Write(one[:])
		return b
	}
	cert, key, ca = read("tls-cert", f.Cert), read("tls-key", f.Key), read("tls-ca", f.CA)
	return cert, key, ca, [sha256.Size]byte(all.Sum(nil)), errors.Join(errs...)
}

// load reads the files, and fails if other nodes would refuse the certificate.
func (f Files) load() (*loaded, error) {
	cert, key, ca, sum, err := f.read()
	if err != nil {
		return nil, err
	}
	own, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("--tls-cert %s with --tls-key %s: %w", f.Cert, f.Key, pairError(key, err))
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("--tls-ca %s holds no PEM certificate", f.CA)
	}
	chain, err := peer.CheckCertificate(own, authorities, f.Host)
	if err != nil {
		return nil, fmt.Errorf("the other nodes would refuse the certificate in --tls-cert %s: it %s (docs/operate/security.md has commands that make a good one)",
			f.Cert, strings.ReplaceAll(err.Error(), "\n", "; and it "))
	}
	return &loaded{files: f, sum: sum, ends: peer.ExpiresFirst(chain), tls: &tls.Config{
		Certificates: []tls.Certificate{own},
		RootCAs:      authorities,
		ClientCAs:    authorities,
		ClientAuth:   tls.RequireAndVerifyClientCert,
		MinVersion:   tls.VersionTLS13,
	}}, nil
}

// pairError explains why a certificate and a key cannot be used together.
func pairError(key []byte, err error) error {
	switch block, _ := pem.Decode(key); {
	case block != nil && (strings.Contains(block.Type, "ENCRYPTED") || block.Headers["DEK-Info"] != ""):
		return errors.New("the key has a passphrase: write it without one, with openssl pkey -in FILE -out FILE")
	case strings.Contains(err.Error(), "does not match"):
		return errors.New("the key is of another certificate; if the file has several certificates, the node's own has to be the first")
	}
	return err
}

// warning returns a message with advice if the certificate has expired or soon will, else "".
func (t *loaded) warning(node string, now time.Time) string {
	life, left := t.ends.NotAfter.Sub(t.ends.NotBefore), t.ends.NotAfter.Sub(now)
	if left > min(maxExpiryNotice, time.Duration(expiryShare*float64(life))) {
		return ""
	}
	when := "expires on " + t.ends.NotAfter.UTC().Format(time.DateOnly)
	if left <= 0 {
		when = "has expired, so other nodes refuse new connections"
	}
	if !t.ends.Equal(t.tls.Certificates[0].Leaf) {
		return fmt.Sprintf("the authority %q, which signed the certificate of %s, %s: docs/operate/security.md says how to change to another one", t.ends.Subject, node, when)
	}
	return fmt.Sprintf("the certificate of %s %s: put a new one into %s, and %s reloads it automatically", node, when, t.files.Cert, node)
}

// Reloader holds a node's current certificates. A nil Reloader stands for a node without TLS.
type Reloader struct {
	node string // the node's name
	log  *slog.Logger
	now  atomic.Pointer[loaded]
}

// New loads the files. It returns nil if the node uses no TLS.
func New(node string, f Files, log *slog.Logger) (*Reloader, error) {
	if f.Cert == "" {
		return nil, nil
	}
	t, err := f.load()
	if err != nil {
		return nil, err
	}
	c := &Reloader{node: node, log: log}
	c.now.Store(t)
	return c, nil
}

// SetNodeName sets the name used in warnings, if New did not know it. Call it before Run.
func (c *Reloader) SetNodeName(node string) {
	if c != nil {
		c.node = node
	}
}

// TLSConfig returns the configuration for the next connection.
func (c *Reloader) TLSConfig() *tls.Config { return c.now.Load().tls }

// Warning returns a message if the current certificate has expired or soon will, else "".
func (c *Reloader) Warning() string {
	if c == nil {
		return ""
	}
	return c.now.Load().warning(c.node, time.Now())
}

// Reload loads the certificates from f, which may name other files. Open connections are not
// affected.
func (c *Reloader) Reload(f Files) error {
	if c == nil || f.Cert == "" {
		return nil // turning TLS on or off needs a restart
	}
	before := c.now.Load()
	t, err := f.load()
	if err != nil {
		return err
	}
	if c.now.CompareAndSwap(before, t) && t.sum != before.sum {
		c.log.Info("new connections to other nodes use the new certificates", "expires", t.ends.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}

// Run reloads the files when they change, and logs when a certificate is about to expire.
func (c *Reloader) Run(ctx context.Context) error {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	var before, bad [sha256.Size]byte // checksums at the last check, and of the last contents that failed to load
	var reminded time.Time
	for {
		if text := c.Warning(); text != "" && time.Since(reminded) >= remindEvery {
			reminded = time.Now()
			c.log.Warn(text)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		t := c.now.Load()
		_, _, _, sum, _ := t.files.read()
		if sum != t.sum && sum != bad && sum == before {
			if err := c.Reload(t.files); err != nil {
				bad = sum
				c.log.Error("the certificate files have changed but are invalid: keeping the previous certificates", "err", err)
			} else {
				reminded = time.Time{}
			}
		}
		before = sum
	}
}
