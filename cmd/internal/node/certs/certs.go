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
	// pollEvery is how often the files are looked at. A change is taken up when they have stayed the
	// same from one look to the next, because whoever replaces them does so one after the other.
	pollEvery = 10 * time.Second
	// A certificate that expires is reported when less than expiryShare of its life is left, or maxExpiryNotice
	// if that is less. Whatever renews certificates by itself does so earlier.
	expiryShare     = 0.2
	maxExpiryNotice = 30 * 24 * time.Hour
	// remindEvery is how often that is logged.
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

// loaded is what the files held when they were loaded.
type loaded struct {
	files Files
	sum   [sha256.Size]byte // of their contents
	tls   *tls.Config       // for listening and for dialling
	ends  *x509.Certificate // expires first: the node's own, or one that vouches for it
}

// read returns the contents of the files, and a sum that changes with them.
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

// pairError says what is wrong where a certificate and a key cannot be used together.
func pairError(key []byte, err error) error {
	switch block, _ := pem.Decode(key); {
	case block != nil && (strings.Contains(block.Type, "ENCRYPTED") || block.Headers["DEK-Info"] != ""):
		return errors.New("the key has a passphrase: write it without one, with openssl pkey -in FILE -out FILE")
	case strings.Contains(err.Error(), "does not match"):
		return errors.New("the key is of another certificate; if the file has several certificates, the node's own has to be the first")
	}
	return err
}

// warning says that the certificate of a node has expired, or soon will, and what to do; "" if it is
// good for longer.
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

// Reloader are a node's, as they are now.
type Reloader struct {
	node string // its name
	log  *slog.Logger
	now  atomic.Pointer[loaded]
}

// New returns nil if the node uses no TLS.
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

// SetNodeName names the node, if that was not known before. Nothing may run yet.
func (c *Reloader) SetNodeName(node string) {
	if c != nil {
		c.node = node
	}
}

// TLSConfig returns what the next connection uses.
func (c *Reloader) TLSConfig() *tls.Config { return c.now.Load().tls }

// Warning returns trust.warning of the present certificate; "" without TLS.
func (c *Reloader) Warning() string {
	if c == nil {
		return ""
	}
	return c.now.Load().warning(c.node, time.Now())
}

// Reload reads the files again, which may be others now. Connections that are there go on.
func (c *Reloader) Reload(f Files) error {
	if c == nil || f.Cert == "" {
		return nil // a node that begins or ceases to use TLS is started again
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

// Run takes up new contents of the files, and logs when a certificate is about to expire.
func (c *Reloader) Run(ctx context.Context) error {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	var before, bad [sha256.Size]byte // what was seen at the last look; what is of no use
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
