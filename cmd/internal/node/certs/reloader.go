package certs

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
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

// Source names the files for one use of TLS: it is [Files] or [ClientFiles].
type Source interface {
	// read returns the contents of the files, even those that precede an error.
	read() (contents, error)
	// parse fails if the other side would refuse the certificate.
	parse(contents) (*loaded, error)
	audience() audience
	isOff() bool
}

// audience has the words for those who are shown a certificate.
type audience struct {
	who    string // "other nodes"
	suffix string // behind "the certificate of n1"
}

// loaded is one consistent version of a source's files.
type loaded struct {
	source Source
	sum    [sha256.Size]byte // of their contents

	tls         *tls.Config
	certFile    string
	ends        *x509.Certificate   // the certificate of the chain that expires first
	authorities []*x509.Certificate // of the other side's certificates
	doubts      []string            // what may be a mistake, for the log
}

func load(s Source) (*loaded, error) {
	files, err := s.read()
	if err != nil {
		return nil, err
	}
	t, err := s.parse(files)
	if err != nil {
		return nil, err
	}
	t.source, t.sum = s, files.checksum()
	return t, nil
}

// warning returns a message with advice if the certificate has expired or soon will, else "".
func (t *loaded) warning(node string, now time.Time) string {
	life, left := t.ends.NotAfter.Sub(t.ends.NotBefore), t.ends.NotAfter.Sub(now)
	if left > min(maxExpiryNotice, time.Duration(expiryShare*float64(life))) {
		return ""
	}
	to := t.source.audience()
	what, when := "the certificate of "+node+to.suffix, "expires on "+t.ends.NotAfter.UTC().Format(time.DateOnly)
	if left <= 0 {
		when = "has expired, so " + to.who + " refuse new connections"
	}
	if !t.ends.Equal(t.tls.Certificates[0].Leaf) {
		return fmt.Sprintf("the CA %q, which signed %s, %s: docs/operate/tls.md says how to change to another one", t.ends.Subject, what, when)
	}
	return fmt.Sprintf("%s %s: put a new one into %s, and %s reloads it automatically", what, when, t.certFile, node)
}

// Reloader holds the current certificates of a source. A nil Reloader stands for no TLS.
type Reloader struct {
	node    string // the node's name
	log     *slog.Logger
	now     atomic.Pointer[loaded]
	loading sync.Mutex // so that the watcher cannot go back to files that Reload has just replaced
}

// New loads the files, and logs when the certificate expires. It returns nil if s turns TLS off.
// log may be nil.
func New(node string, s Source, log *slog.Logger) (*Reloader, error) {
	if s.isOff() {
		return nil, nil
	}
	t, err := load(s)
	if err != nil {
		return nil, err
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	c := &Reloader{node: node, log: log}
	c.now.Store(t)
	log.Info("TLS is on for "+s.audience().who, "certificate", t.certFile, "expires", t.expiry())
	for _, doubt := range t.doubts {
		log.Warn(doubt)
	}
	return c, nil
}

func (t *loaded) expiry() string { return t.ends.NotAfter.UTC().Format(time.RFC3339) }

// SetNodeName sets the name used in warnings, if New did not know it. Call it before Run.
func (c *Reloader) SetNodeName(node string) {
	if c != nil {
		c.node = node
	}
}

// TLSConfig returns the configuration for the next connection.
func (c *Reloader) TLSConfig() *tls.Config { return c.now.Load().tls }

// Expires returns when the first certificate of the current chain expires; zero without TLS.
func (c *Reloader) Expires() time.Time {
	if c == nil {
		return time.Time{}
	}
	return c.now.Load().ends.NotAfter
}

// Warning returns a message if the current certificate has expired or soon will, else "".
func (c *Reloader) Warning() string {
	if c == nil {
		return ""
	}
	return c.now.Load().warning(c.node, time.Now())
}

// Reload loads the certificates from s, which may name other files. Open connections are not
// affected.
func (c *Reloader) Reload(s Source) error {
	if c == nil || s.isOff() {
		return nil // turning TLS on or off needs a restart
	}
	c.loading.Lock()
	defer c.loading.Unlock()
	return c.replace(s)
}

// Refresh loads the same files again.
func (c *Reloader) Refresh() error {
	if c == nil {
		return nil
	}
	c.loading.Lock()
	defer c.loading.Unlock()
	return c.replace(c.now.Load().source)
}

// replace switches to the certificates of s, if they are valid. c.loading is locked.
func (c *Reloader) replace(s Source) error {
	t, err := load(s)
	if err != nil {
		return err
	}
	before := c.now.Swap(t)
	if t.sum != before.sum {
		c.log.Info("new connections with "+s.audience().who+" use the new certificates", "expires", t.expiry())
	}
	for _, doubt := range t.doubts {
		if !slices.Contains(before.doubts, doubt) {
			c.log.Warn(doubt)
		}
	}
	return nil
}

// Run reloads the files when they change, and logs when a certificate is about to expire. Invalid
// files are reported once, and tried again at every check: a certificate may not be valid yet.
func (c *Reloader) Run(ctx context.Context) error {
	if c == nil {
		return nil
	}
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
		files, _ := t.source.read() // Refresh reports the error
		sum := files.checksum()
		if sum != t.sum && sum == before {
			if err := c.Refresh(); err == nil {
				reminded, bad = time.Time{}, [sha256.Size]byte{}
			} else if sum != bad {
				bad = sum
				c.log.Error("the certificate files have changed but are invalid: keeping the previous certificates", "err", err)
			}
		}
		before = sum
	}
}
