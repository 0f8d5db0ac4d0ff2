package peer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// authority signs the certificates of nodes.
type authority struct {
	cert tls.Certificate
	pool *x509.CertPool
}

func newAuthority(t *testing.T, name string, with ...func(*x509.Certificate)) *authority {
	a := &authority{}
	a.cert = a.sign(t, func(c *x509.Certificate) {
		c.Subject, c.IsCA, c.BasicConstraintsValid, c.KeyUsage = pkix.Name{CommonName: name}, true, true, x509.KeyUsageCertSign
		c.ExtKeyUsage = nil
		for _, change := range with {
			change(c)
		}
	})
	a.pool = x509.NewCertPool()
	a.pool.AddCert(a.cert.Leaf)
	return a
}

// sign makes a certificate that is good for a node at 127.0.0.1, but for some changes. The first
// certificate of an authority signs itself.
func (a *authority) sign(t *testing.T, with ...func(*x509.Certificate)) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "node"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, change := range with {
		change(template)
	}
	parent, signer := template, any(key)
	if a.cert.Leaf != nil {
		parent, signer = a.cert.Leaf, a.cert.PrivateKey
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// mutual returns a node's TLS settings.
func mutual(own tls.Certificate, authorities *x509.CertPool) func() TLS {
	c := &tls.Config{
		Certificates: []tls.Certificate{own}, RootCAs: authorities, ClientCAs: authorities,
		ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
	}
	return func() TLS { return TLS{Config: c} }
}

func TestTLS(t *testing.T) {
	t.Parallel()
	all := newAuthority(t, "all")
	a := overTCP(t, func(a, b *Options) {
		a.TLS, b.TLS = mutual(all.sign(t), all.pool), mutual(all.sign(t), all.pool)
		a.Secrets, b.Secrets = knows("secret"), knows("secret")
	})
	waitUp(t, a, "b")
	body := strings.Repeat("x", 2*writeChunk+1)
	for range 3 {
		if o := <-start(t, a, "b", body, int(waitTimeout/time.Millisecond)); o.err != nil || o.body != body {
			t.Fatalf("%d bytes, %v", len(o.body), o.err)
		}
	}
}

// flaws are ways to make a certificate that peers refuse, with the expected messages.
var flaws = map[string]struct {
	change func(*x509.Certificate)
	says   string
}{
	"no name":      {func(c *x509.Certificate) { c.IPAddresses = nil }, "is not valid for 127.0.0.1, the address of its node, but only for no name at all"},
	"another name": {func(c *x509.Certificate) { c.IPAddresses, c.DNSNames = nil, []string{"n1.example"} }, "but only for n1.example: make a new one with subjectAltName=IP:127.0.0.1"},
	"expired":      {func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }, "expired on 20"},
	"not yet":      {func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) }, "is a clock wrong?"},
	"for clients":  {func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] }, "extendedKeyUsage=serverAuth,clientAuth"},
	"for servers":  {func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] }, "extendedKeyUsage=serverAuth,clientAuth"},
}

// CheckCertificate predicts what happens when nodes connect: either they connect, or one
// refuses the certificate and both report why.
func TestFlawedCertificates(t *testing.T) {
	t.Parallel()
	all, other := newAuthority(t, "all"), newAuthority(t, "other")
	try := func(name string, own tls.Certificate, says string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := CheckCertificate(own, all.pool, "127.0.0.1"); err == nil || !strings.Contains(err.Error(), says) {
				t.Errorf("the check says %v, want %q", err, says)
			}
			good := mutual(all.sign(t), all.pool)
			dials := overTCP(t, func(a, b *Options) { a.TLS, b.TLS = mutual(own, all.pool), good })
			listens := overTCP(t, func(a, b *Options) { a.TLS, b.TLS = good, mutual(own, all.pool) })
			if !eventually(func() bool {
				return dialledStats(t, dials, "b", Foreground).Incompatible != "" || dialledStats(t, listens, "b", Foreground).Incompatible != ""
			}) {
				t.Fatal("nobody refuses it")
			}
		})
	}
	for name, f := range flaws {
		try(name, all.sign(t, f.change), f.says)
	}
	try("another authority", other.sign(t), `was signed by "CN=other", which --tls-ca does not hold`)
	if chain, err := CheckCertificate(all.sign(t), all.pool, "127.0.0.1"); err != nil || len(chain) != 2 {
		t.Errorf("a good one: %v, %v", chain, err)
	}
}

// Both ends know why they cannot connect.
func TestBothSayWhyThereIsNoTLS(t *testing.T) {
	t.Parallel()
	all, other := newAuthority(t, "all"), newAuthority(t, "other")
	good := mutual(all.sign(t), all.pool)
	for name, c := range map[string]struct {
		a, b func() TLS
		want string
	}{
		"the dialler refuses":       {good, mutual(other.sign(t), all.pool), `a refuses the certificate of b: it was signed by "CN=other"`},
		"the listener refuses":      {mutual(other.sign(t), all.pool), good, "b refuses the certificate of a (unknown certificate authority): its log says why"},
		"only the listener has TLS": {nil, good, "b uses TLS, and the node at 127.0.0.1"},
		"only the dialler has TLS":  {good, nil, "a uses TLS, and b does not: start all nodes with --tls-cert, or none"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := overTCP(t, func(a, b *Options) { a.TLS, b.TLS = c.a, c.b })
			for dials := uint64(0); dials < 5; { // it is the same every time
				var s Stats
				if !eventually(func() bool { s = dialledStats(t, a, "b", Foreground); return s.Dials > dials }) {
					t.Fatal("it does not try")
				}
				if dials = s.Dials; !strings.HasPrefix(s.Incompatible, c.want) {
					t.Fatalf("%q (%s), want %q", s.Incompatible, s.LastError, c.want)
				}
			}
		})
	}
}

// A renewed certificate is used for new connections, and existing connections stay open.
func TestRenewedCertificate(t *testing.T) {
	t.Parallel()
	all := newAuthority(t, "all")
	var shown atomic.Int64 // serial number of the newest certificate that b has shown
	dialler := mutual(all.sign(t), all.pool)
	dialler().Config.VerifyConnection = func(s tls.ConnectionState) error {
		if serial := s.PeerCertificates[0].SerialNumber.Int64(); serial == 3 || shown.Load() == 0 { // an old handshake may end late
			shown.Store(serial)
		}
		return nil
	}
	now := func(serial int64) *tls.Config {
		return mutual(all.sign(t, func(c *x509.Certificate) { c.SerialNumber = big.NewInt(serial) }), all.pool)().Config
	}
	var b atomic.Pointer[tls.Config]
	b.Store(now(2))
	a := overTCP(t, func(ao, bo *Options) { ao.TLS, bo.TLS = dialler, func() TLS { return TLS{Config: b.Load()} } })
	waitUp(t, a, "b")
	before := dialledStats(t, a, "b", Foreground) // on a busy machine, earlier dials may have timed out
	b.Store(now(3))
	if o := <-start(t, a, "b", "still there", int(waitTimeout/time.Millisecond)); o.err != nil || dialledStats(t, a, "b", Foreground).Dials != before.Dials {
		t.Errorf("the connection did not go on: %v", o.err)
	}
	a.SetPeers(nil)
	a.SetPeers(map[string]string{"b": before.Addr})
	if !eventually(func() bool { return a.Up("b") && shown.Load() == 3 }) {
		t.Errorf("a new connection is shown certificate %d", shown.Load())
	}
}
