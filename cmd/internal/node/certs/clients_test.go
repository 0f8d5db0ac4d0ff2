package certs

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/youmark/pkcs8"
	"golang.org/x/text/encoding/unicode"

	"github.com/dynaring/dynaring/resp/admin"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// identity is a certificate and its key.
type identity struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue returns a certificate for 127.0.0.1 that ca has signed; if ca is nil, an authority.
func issue(ca *identity, name string, changes ...func(*x509.Certificate)) *identity {
	id := &identity{key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), cert: &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(100 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: ca == nil, BasicConstraintsValid: true,
	}}
	for _, change := range changes {
		change(id.cert)
	}
	if ca == nil {
		ca = id
	}
	id.cert = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, id.cert, ca.cert, &id.key.PublicKey, ca.key))))
	return id
}

func onlyForClients(c *x509.Certificate) {
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func (id *identity) certPEM() []byte { return encode("CERTIFICATE", id.cert.Raw) }
func (id *identity) keyDER() []byte  { return must(x509.MarshalPKCS8PrivateKey(id.key)) }
func (id *identity) keyPEM() []byte  { return encode("PRIVATE KEY", id.keyDER()) }

// trustedPEM returns the certificate with OpenSSL's trust settings behind it.
func (id *identity) trustedPEM() []byte {
	return encode("TRUSTED CERTIFICATE", slices.Concat(id.cert.Raw, []byte{0x30, 0}))
}

func write(path string, parts ...[]byte) {
	if err := os.WriteFile(path, slices.Concat(parts...), 0o600); err != nil {
		panic(err)
	}
}

// setup is a node's files for clients, and what is in them.
type setup struct {
	ClientFiles
	ca, node *identity
}

func newSetup(t *testing.T) *setup {
	dir, ca := t.TempDir(), issue(nil, "ca")
	s := &setup{ca: ca, ClientFiles: ClientFiles{Host: "127.0.0.1", TLSSettings: must(admin.NewDraft()).TLS()}}
	s.Server = admin.KeyFiles{Cert: filepath.Join(dir, "node.crt"), Key: filepath.Join(dir, "node.key")}
	s.CAFile = filepath.Join(dir, "ca.crt")
	write(s.CAFile, ca.certPEM())
	s.renew()
	return s
}

func (s *setup) renew(changes ...func(*x509.Certificate)) {
	s.node = issue(s.ca, "n1", changes...)
	write(s.Server.Cert, s.node.certPEM())
	write(s.Server.Key, s.node.keyPEM())
}

func (s *setup) encryptKey(pass string) {
	write(s.Server.Key, encode("ENCRYPTED PRIVATE KEY", must(pkcs8.MarshalPrivateKey(s.node.key, []byte(pass), nil))))
}

// client returns the configuration of a client that shows a certificate, unless id is nil.
func (s *setup) client(id *identity) *tls.Config {
	c := &tls.Config{ServerName: "127.0.0.1", RootCAs: newPool([]*x509.Certificate{s.ca.cert}), ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	if id != nil {
		own := must(tls.X509KeyPair(id.certPEM(), id.keyPEM()))
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }
	}
	return c
}

// queued is an end of a pipe whose writes do not wait, as those to a socket do not.
type queued struct {
	net.Conn
	writes chan []byte
}

func (q queued) Write(p []byte) (int, error) {
	q.writes <- bytes.Clone(p)
	return len(p), nil
}

// shakeHands returns what the server knows after a handshake.
func shakeHands(server, client *tls.Config) (tls.ConnectionState, error) {
	near, far := net.Pipe()
	writes := make(chan []byte, 16)
	var running sync.WaitGroup
	defer running.Wait()
	defer near.Close()
	running.Go(func() {
		defer close(writes)
		io.Copy(io.Discard, tls.Client(queued{far, writes}, client)) // reads the session tickets
	})
	running.Go(func() {
		defer far.Close()
		for p := range writes {
			far.Write(p)
		}
	})
	conn := tls.Server(near, server)
	err := conn.Handshake()
	return conn.ConnectionState(), err
}

func TestMistakesInClientFiles(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(s *setup){
		"needs a certificate and its key":   func(s *setup) { s.Server.Key = "" },
		"--tls-cert-file: open":             func(s *setup) { os.Remove(s.Server.Cert) },
		"is not a regular file":             func(s *setup) { s.Server.Cert = filepath.Dir(s.CAFile) },
		"set --tls-auth-clients no":         func(s *setup) { s.CAFile = "" },
		"name their CA":                     func(s *setup) { s.CAFile, s.AuthClients = "", "optional" },
		"--tls-ca-cert-dir":                 func(s *setup) { s.CAFile, s.CADir = "", t.TempDir() },
		"no PEM certificate in its 0 bytes": func(s *setup) { write(s.CAFile) },
		"node.crt holds no PEM certificate": func(s *setup) { write(s.Server.Cert, s.node.cert.Raw) },
		"node.key holds no PEM key":         func(s *setup) { write(s.Server.Key, s.node.keyDER()) },
		"ca.crt: a byte order mark":         func(s *setup) { write(s.CAFile, s.ca.certPEM(), []byte("\ufeff"), s.ca.certPEM()) },
		"both.crt: a byte order mark": func(s *setup) {
			s.CADir = t.TempDir()
			write(filepath.Join(s.CADir, "both.crt"), s.ca.certPEM(), []byte("\ufeff"), s.ca.certPEM())
		},
		`but a "PRIVATE KEY"`:                func(s *setup) { s.Server.Cert = s.Server.Key },
		"node.crt is cut off":                func(s *setup) { write(s.Server.Cert, s.node.certPEM(), s.ca.certPEM()[:200]) },
		"ca.crt is cut off":                  func(s *setup) { write(s.CAFile, s.ca.certPEM(), s.ca.certPEM()[:200]) },
		"is of another certificate":          func(s *setup) { write(s.Server.Key, s.ca.keyPEM()) },
		"has to be the first":                func(s *setup) { write(s.Server.Cert, s.ca.certPEM(), s.node.certPEM()) },
		"with --tls-key-file-pass":           func(s *setup) { s.encryptKey("secret") },
		"the passphrase is wrong":            func(s *setup) { s.encryptKey("secret"); s.Server.Passphrase = "other" },
		"is not for servers":                 func(s *setup) { s.renew(onlyForClients) },
		"expired on":                         func(s *setup) { s.renew(func(c *x509.Certificate) { c.NotAfter = c.NotBefore }) },
		"is a clock wrong":                   func(s *setup) { s.renew(func(c *x509.Certificate) { c.NotBefore = c.NotAfter }) },
		"for the certificate's key":          func(s *setup) { s.Protocols, s.Ciphers = "TLSv1.2", "aRSA" },
		"trailing data (docs/":               func(s *setup) { write(s.CAFile, s.ca.trustedPEM()) },
		"sequence truncated (docs/":          func(s *setup) { write(s.Server.Key, encode("PRIVATE KEY", []byte{0x30, 0})) },
		"use TLSv1, ":                        func(s *setup) { s.Protocols = "SSLv3" },
		"leaves no cipher suite":             func(s *setup) { s.Protocols, s.Ciphers = "TLSv1.2", "RC4-MD5" },
		"tls-ciphersuites lacks TLS_AES_128": func(s *setup) { s.Ciphersuites = "TLS_AES_256_GCM_SHA384" },
	} {
		s := newSetup(t)
		spoil(s)
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}

func TestDoubtsAboutClientFiles(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(s *setup){
		"subjectAltName=DNS:db.example": func(s *setup) { s.Host = "db.example" },
		"is out of order":               func(s *setup) { write(s.Server.Cert, s.node.certPEM(), issue(nil, "other").certPEM()) },
		"-user has no effect":           func(s *setup) { s.AuthClients, s.CertificateUser = "no", true },
		"certificate 2 in":              func(s *setup) { write(s.CAFile, s.ca.certPEM(), s.ca.trustedPEM()) },
		"skips a version":               func(s *setup) { s.Protocols = "TLSv1.1 TLSv1.3" },
		"is ignored: RC4-MD5":           func(s *setup) { s.Ciphers = "HIGH:RC4-MD5" },
		"clients need TLS 1.3":          func(s *setup) { s.Ciphers = "HIGH:!ECDHE" },
		"has expired, so all": func(s *setup) {
			write(s.CAFile, issue(nil, "old", func(c *x509.Certificate) { c.NotAfter = c.NotBefore }).certPEM())
		},
	} {
		s := newSetup(t)
		change(s)
		if got := must(load(s.ClientFiles)).doubts; len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("want one warning with %q, got %q", want, got)
		}
	}
}

// Files work as people save them.
func TestFormsOfClientFiles(t *testing.T) {
	t.Parallel()
	each := func(convert func([]byte) []byte) func(*setup) {
		return func(s *setup) {
			for _, path := range []string{s.Server.Cert, s.Server.Key, s.CAFile} {
				write(path, convert(must(os.ReadFile(path))))
			}
		}
	}
	for form, change := range map[string]func(s *setup){
		"CRLF": each(func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n")) }),
		"BOM":  each(func(b []byte) []byte { return append([]byte("\ufeff"), b...) }),
		"UTF-16": each(func(b []byte) []byte {
			return must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(b))
		}),
		"one file, without final newlines": func(s *setup) {
			write(s.Server.Cert, bytes.TrimSpace(s.node.keyPEM()), bytes.TrimSpace(s.node.certPEM()), bytes.TrimSpace(s.ca.certPEM()))
			s.Server.Key = s.Server.Cert
		},
		"an encrypted key": func(s *setup) { s.encryptKey("se cret"); s.Server.Passphrase = "se cret" },
		"a key encrypted the old way": func(s *setup) {
			//lint:ignore SA1019 OpenSSL still writes such keys
			block, err := x509.EncryptPEMBlock(rand.Reader, "PRIVATE KEY", s.node.keyDER(), []byte("secret"), x509.PEMCipherAES128)
			write(s.Server.Key, pem.EncodeToMemory(must(block, err)))
			s.Server.Passphrase = "secret"
		},
		"a directory of authorities": func(s *setup) { s.CAFile, s.CADir = "", filepath.Dir(s.CAFile) },
	} {
		s := newSetup(t)
		change(s)
		got, err := load(s.ClientFiles)
		if err == nil {
			_, err = shakeHands(got.tls, s.client(issue(s.ca, "app")))
		}
		if err != nil || len(got.doubts) > 0 {
			t.Errorf("%s: %v %+v", form, err, got)
		}
	}
}

// As in OpenSSL, an authority whose link was removed from a hashed directory is not trusted.
func TestHashedDirectory(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.CAFile, s.CADir = "", t.TempDir()
	write(filepath.Join(s.CADir, "0123abcd.0"), s.ca.certPEM())
	write(filepath.Join(s.CADir, "old.crt"), issue(nil, "old").certPEM())
	if got := must(load(s.ClientFiles)).authorities; len(got) != 1 || !got[0].Equal(s.ca.cert) {
		t.Errorf("%d authorities are trusted", len(got))
	}
}

func TestWhoIsAdmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup(t)
		known, stranger := issue(s.ca, "app", onlyForClients), issue(issue(nil, "ca"), "app")
		for auth, want := range map[string]map[*identity]string{
			"yes":      {known: "verified", stranger: "refused", nil: "refused"},
			"optional": {known: "verified", stranger: "refused", nil: "anonymous"},
			"no":       {known: "anonymous", stranger: "anonymous", nil: "anonymous"},
		} {
			s.AuthClients = auth
			for id, want := range want {
				got := "anonymous"
				if state, err := shakeHands(must(load(s.ClientFiles)).tls, s.client(id)); err != nil {
					got = "refused"
				} else if len(state.VerifiedChains) > 0 {
					got = "verified"
				}
				if got != want {
					t.Errorf("tls-auth-clients %s: a client is %s, want %s", auth, got, want)
				}
			}
		}
	})
}

func TestSessionsAreResumed(t *testing.T) {
	for _, version := range []string{"TLSv1.2", "TLSv1.3"} {
		synctest.Test(t, func(t *testing.T) {
			s := newSetup(t)
			s.Protocols = version
			c, client := must(New("n1", s.ClientFiles, nil)), s.client(issue(s.ca, "app"))
			want := func(when string, resumed bool) {
				t.Helper()
				if state, err := shakeHands(c.TLSConfig(), client); err != nil || state.DidResume != resumed || len(state.VerifiedChains) == 0 {
					t.Errorf("%s, %s: resumed %v, %d chains, %v", version, when, state.DidResume, len(state.VerifiedChains), err)
				}
			}
			want("at first", false)
			want("again", true)
			time.Sleep(s.SessionTimeout + time.Second)
			want("after the timeout", false)

			write(s.CAFile, issue(nil, "other").certPEM())
			if _, err := shakeHands(c.TLSConfig(), client); errors.Join(err, c.Refresh()) != nil {
				t.Fatal("the new authority counts before it is loaded, or cannot be loaded")
			}
			if _, err := shakeHands(c.TLSConfig(), client); err == nil {
				t.Errorf("%s: a client is admitted after its authority was removed", version)
			}

			write(s.CAFile, s.ca.certPEM())
			s.SessionCaching = false
			if err := c.Reload(s.ClientFiles); err != nil {
				t.Fatal(err)
			}
			want("without caching", false)
			want("without caching, again", false)
		})
	}
}

// The watcher keeps the old pair while only one file is new, and waits for a certificate that is
// not valid yet.
func TestClientFilesAreWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup(t)
		var log logBuffer
		c := must(New("n1", s.ClientFiles, slog.New(slog.NewTextHandler(&log, nil))))
		go c.Run(t.Context())
		want := func(id *identity, errors int) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := log.take(); !c.TLSConfig().Certificates[0].Leaf.Equal(id.cert) || strings.Count(got, "ERROR") != errors {
				t.Errorf("want the certificate of %s and %d errors, and the log says %s", id.cert.Subject, errors, got)
			}
		}
		next := issue(s.ca, "next", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(150 * time.Second) })
		write(s.Server.Cert, next.certPEM())
		want(s.node, 1)
		write(s.Server.Key, next.keyPEM())
		want(s.node, 1)
		want(next, 0)
		if !c.Expires().Equal(s.ca.cert.NotAfter) {
			t.Errorf("it expires on %v, and its authority on %v", c.Expires(), s.ca.cert.NotAfter)
		}
	})
}

func TestClientIsNoPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup(t)
		var log logBuffer
		clients := must(New("n1", s.ClientFiles, slog.New(slog.NewTextHandler(&log, nil))))
		peers := must(New("n1", Files{s.Server.Cert, s.Server.Key, s.CAFile, s.Host}, nil))
		if _, err := shakeHands(peers.TLSConfig(), s.client(issue(s.ca, "n2"))); err != nil {
			t.Errorf("a node is refused: %v", err)
		}
		if _, err := shakeHands(peers.TLSConfig(), s.client(issue(s.ca, "app", onlyForClients))); err == nil {
			t.Error("a client's certificate passes as a node's")
		}
		if WarnOfSharedAuthority(clients, peers); !strings.Contains(log.take(), "use two CAs") {
			t.Error("there is no warning of the shared authority")
		}
	})
}

func TestCipherLists(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]int{
		"DEFAULT:!MEDIUM": 10, "HIGH:!aNULL:!MD5:@STRENGTH": 10, "ECDHE+AESGCM:ECDHE+CHACHA20": 6, "ALL:!SHA1": 6, "!aRSA:ALL": 5,
		"ALL:-AES:AES256+aRSA": 4, "+AES": 0, "ECDHE-RSA-AES128-GCM-SHA256, ECDHE-RSA-AES128-GCM-SHA256": 1, "DEFAULT@SECLEVEL=2": 10,
	} {
		if got, _ := parseCiphers(list); len(got) != want {
			t.Errorf("%s selects %d suites, want %d", list, len(got), want)
		}
	}
	for _, suite := range tls.CipherSuites() {
		if suites[suite.ID] == "" && slices.Contains(suite.SupportedVersions, tls.VersionTLS12) {
			t.Errorf("no cipher list can select %s", suite.Name)
		}
	}
}
