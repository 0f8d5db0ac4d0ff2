package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/ring/peer"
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
	_, err := load(f)
	return err
}

func (f Files) files() (cert, key, ca file) {
	return file{"--tls-cert", f.Cert}, file{"--tls-key", f.Key}, file{"--tls-ca", f.CA}
}

func (Files) audience() audience { return audience{who: "other nodes"} }

func (f Files) isOff() bool { return f.Cert == "" }

func (f Files) read() (contents, error) { return readFiles(f.files()) }

func (f Files) parse(c contents) (*loaded, error) {
	cert, key, ca := f.files()
	own, err := c.keyPair(cert, key, "")
	if errors.Is(err, errEncrypted) {
		err = fmt.Errorf("%w: write it without one, with openssl pkey -in FILE -out FILE", err)
	}
	if err != nil {
		return nil, err
	}
	authorities, err := c.certificates(ca)
	if err != nil {
		return nil, err
	}
	pool := newPool(authorities)
	chain, err := peer.CheckCertificate(own, pool, f.Host)
	if err != nil {
		return nil, fmt.Errorf("the other nodes would refuse the certificate in %s: it %s (%s)",
			cert, strings.ReplaceAll(err.Error(), "\n", "; and it "), seeManual)
	}
	return &loaded{certFile: f.Cert, ends: peer.ExpiresFirst(chain), authorities: authorities, tls: &tls.Config{
		Certificates:     []tls.Certificate{own},
		RootCAs:          pool,
		ClientCAs:        pool,
		ClientAuth:       tls.RequireAndVerifyClientCert,
		VerifyConnection: refuseClientCertificate,
		MinVersion:       tls.VersionTLS13,
	}}, nil
}

// seeManual ends the error about a certificate that has to be replaced.
const seeManual = "docs/operate/tls.md has commands that make a good one"

// refuseClientCertificate keeps a client whose certificate comes from the nodes' authority from
// passing as a node. No node starts with a certificate that is only for clients.
func refuseClientCertificate(s tls.ConnectionState) error {
	if len(s.PeerCertificates) > 0 && !isForServers(s.PeerCertificates[0]) {
		return fmt.Errorf("the certificate of %q is for clients only, and a node's is for serverAuth too", s.PeerCertificates[0].Subject)
	}
	return nil
}

// isForServers reports whether a certificate's extended key usage, if it has one, allows servers.
func isForServers(c *x509.Certificate) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 ||
		slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// WarnOfSharedAuthority logs a warning if the nodes trust an authority of clients' certificates.
// clients and peers may be nil.
func WarnOfSharedAuthority(clients, peers *Reloader) {
	if clients == nil || peers == nil {
		return
	}
	for _, ofClients := range clients.now.Load().authorities {
		trusted := func(ofPeers *x509.Certificate) bool {
			return ofClients.Equal(ofPeers) || ofClients.CheckSignatureFrom(ofPeers) == nil
		}
		if slices.ContainsFunc(peers.now.Load().authorities, trusted) {
			clients.log.Warn("--tls-ca trusts a CA of clients' certificates, so only --cluster-secret tells a client from a node: "+
				"use two CAs, or give clients certificates with extendedKeyUsage=clientAuth alone", "authority", ofClients.Subject)
			return
		}
	}
}
