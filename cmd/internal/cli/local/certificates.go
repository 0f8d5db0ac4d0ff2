package local

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"
)

const (
	authorityLifetime = 10 * leafLifetime
	leafLifetime      = 365 * 24 * time.Hour
	// renewBefore is how long before its end a certificate is replaced: before the nodes would
	// begin to warn of it.
	renewBefore = 60 * 24 * time.Hour
	// backdate allows for a clock that is set back a little.
	backdate = time.Hour
)

// keyPair names the files of a certificate and its key.
type keyPair struct{ cert, key string }

// certificates are the files of `local --tls`. All nodes share their certificates, as they share
// their host, so a node that is added later needs no new ones. Traffic between nodes has an
// authority of its own, so that no client can pass for a node.
type certificates struct{ authority, node, client, peerAuthority, peer keyPair }

func certificatesIn(dir string) certificates {
	pair := func(name string) keyPair {
		return keyPair{filepath.Join(dir, "tls", name+".crt"), filepath.Join(dir, "tls", name+".key")}
	}
	return certificates{pair("ca"), pair("node"), pair("client"), pair("peer-ca"), pair("peer")}
}

// ensure issues each certificate that is missing, damaged or about to expire, and keeps the
// others, so that clients' settings stay valid. It thereby also repairs an interrupted run.
func (c certificates) ensure(now time.Time) error {
	if err := os.MkdirAll(filepath.Dir(c.authority.cert), 0o755); err != nil {
		return fmt.Errorf("no folder for the certificates: %w", err)
	}
	authority, err := c.authority.ensure(now, nil, authorityTemplate("dynaring local authority", now))
	peerAuthority, peerErr := c.peerAuthority.ensure(now, nil, authorityTemplate("dynaring local peer authority", now))
	if err := errors.Join(err, peerErr); err != nil {
		return err
	}
	const asServer, asClient = x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	_, nodeErr := c.node.ensure(now, authority, leafTemplate("dynaring local node", now, asServer, asClient)) // a client in MIGRATE
	_, clientErr := c.client.ensure(now, authority, leafTemplate("client", now, asClient))
	_, peerErr = c.peer.ensure(now, peerAuthority, leafTemplate("dynaring local peer", now, asServer, asClient))
	return errors.Join(nodeErr, clientErr, peerErr)
}

func authorityTemplate(name string, now time.Time) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: now.Add(authorityLifetime),
		IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
}

// leafTemplate describes a certificate for this machine's loopback addresses.
func leafTemplate(name string, now time.Time, usages ...x509.ExtKeyUsage) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: now.Add(leafLifetime),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.ParseIP(host), net.IPv6loopback},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usages,
	}
}

// ensure returns the pair's certificate, which it first issues from template if need be. A nil
// issuer means a self-signed certificate.
func (p keyPair) ensure(now time.Time, issuer *tls.Certificate, template *x509.Certificate) (*tls.Certificate, error) {
	old, err := tls.LoadX509KeyPair(p.cert, p.key)
	if errors.Is(err, os.ErrPermission) {
		return nil, err
	}
	if err == nil && !now.Before(old.Leaf.NotBefore) && now.Add(renewBefore).Before(old.Leaf.NotAfter) &&
		(issuer == nil || old.Leaf.CheckSignatureFrom(issuer.Leaf) == nil) {
		return &old, nil
	}
	template.NotBefore, template.BasicConstraintsValid = now.Add(-backdate), true
	if err := p.issue(issuer, template); err != nil {
		return nil, fmt.Errorf("cannot make the certificate %s: %w", p.cert, err)
	}
	issued, err := tls.LoadX509KeyPair(p.cert, p.key)
	return &issued, err
}

// issue writes a new key, and a certificate for it.
func (p keyPair) issue(issuer *tls.Certificate, template *x509.Certificate) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	parent, signer := template, crypto.PrivateKey(key)
	if issuer != nil {
		parent, signer = issuer.Leaf, issuer.PrivateKey
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		return err
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return errors.Join(writePEM(p.key, "PRIVATE KEY", pkcs8, 0o600), writePEM(p.cert, "CERTIFICATE", cert, 0o644))
}

func writePEM(file, kind string, der []byte, mode os.FileMode) error {
	if err := os.Remove(file); err != nil && !errors.Is(err, os.ErrNotExist) { // an old file would keep its mode
		return err
	}
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), mode)
}

// flags returns the flags of serve that make a node use the certificates, as names and values.
func (c certificates) flags() [][2]string {
	return [][2]string{
		{"tls-cert-file", c.node.cert}, {"tls-key-file", c.node.key}, {"tls-ca-cert-file", c.authority.cert},
		{"tls-cert", c.peer.cert}, {"tls-key", c.peer.key}, {"tls-ca", c.peerAuthority.cert},
	}
}
