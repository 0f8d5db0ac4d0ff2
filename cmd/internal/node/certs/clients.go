package certs

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/ring/peer"
)

// ClientFiles are the settings of the ports that speak TLS to clients.
type ClientFiles struct {
	admin.TLSSettings
	Host string // to which cluster clients are sent; "": not known
	Off  bool   // no port speaks TLS
}

// Validate reports what would keep clients from connecting.
func (f ClientFiles) Validate() error {
	if f.Off {
		return nil
	}
	_, err := load(f)
	return err
}

func (ClientFiles) audience() audience { return audience{who: "clients", suffix: " for clients"} }

func (f ClientFiles) isOff() bool { return f.Off }

const caDirSetting = "--tls-ca-cert-dir"

func caFile(s admin.TLSSettings) file { return file{"--tls-ca-cert-file", s.CAFile} }

func (f ClientFiles) files() (cert, key file) {
	return file{"--tls-cert-file", f.Server.Cert}, file{"--tls-key-file", f.Server.Key}
}

func (f ClientFiles) read() (contents, error) {
	if f.Server.Cert == "" || f.Server.Key == "" {
		return nil, errors.New("TLS for clients needs a certificate and its key: set --tls-cert-file and --tls-key-file (" + seeManual + ")")
	}
	cert, key := f.files()
	return readWithAuthorities(f.TLSSettings, cert, key)
}

// readWithAuthorities reads some files, and those of tls-ca-cert-file and tls-ca-cert-dir.
func readWithAuthorities(s admin.TLSSettings, files ...file) (contents, error) {
	if s.CAFile != "" {
		files = append(files, caFile(s))
	}
	all, err := readFiles(files...)
	if s.CADir == "" || err != nil {
		return all, err
	}
	entries, err := os.ReadDir(s.CADir)
	if err != nil {
		return all, fmt.Errorf("%s: %w", caDirSetting, err)
	}
	for _, e := range entries {
		f := file{caDirSetting, filepath.Join(s.CADir, e.Name())}
		if b, err := readFile(f.path); err == nil { // the directory may hold other things, too
			all[f] = b
		}
	}
	return all, nil
}

// parseAuthorities returns the certificates of tls-ca-cert-file and tls-ca-cert-dir.
func parseAuthorities(s admin.TLSSettings, c contents) (all []*x509.Certificate, err error) {
	if s.CAFile != "" {
		ca := caFile(s)
		if all, err = c.certificates(ca); err == nil {
			err = c.checkComplete(ca)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, f := range authorityFiles(c) {
		some, err := c.certificates(f)
		if errors.Is(err, errInnerMark) { // any other error means that the file is not an authority's
			return nil, err
		}
		all = append(all, some...)
	}
	if s.CADir != "" && len(all) == 0 {
		return nil, fmt.Errorf("%s %s holds no PEM certificate", caDirSetting, s.CADir)
	}
	return all, nil
}

// authorityFiles returns the files of tls-ca-cert-dir that count. OpenSSL reads only those that
// `openssl rehash` has named, so if there are such, the others must not be trusted here either.
func authorityFiles(c contents) []file {
	all := slices.DeleteFunc(c.files(), func(f file) bool { return f.setting != caDirSetting })
	hashed := slices.DeleteFunc(slices.Clone(all), func(f file) bool { return !hashedName.MatchString(filepath.Base(f.path)) })
	if len(hashed) > 0 {
		return hashed
	}
	return all
}

var hashedName = regexp.MustCompile(`^[0-9a-f]{8}\.[0-9]+$`)

// clientAuth has the values of tls-auth-clients.
var clientAuth = map[string]tls.ClientAuthType{
	"yes": tls.RequireAndVerifyClientCert, "optional": tls.VerifyClientCertIfGiven, "no": tls.NoClientCert,
}

func (f ClientFiles) parse(c contents) (*loaded, error) {
	own, chain, err := f.parseOwn(c)
	if err != nil {
		return nil, err
	}
	authorities, err := parseAuthorities(f.TLSSettings, c)
	if err != nil {
		return nil, err
	}
	t := &loaded{
		certFile: f.Server.Cert, ends: peer.ExpiresFirst(withRoot(chain, authorities)), doubts: f.doubtsAbout(chain),
		tls: &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: clientAuth[f.AuthClients]},
	}
	if t.tls.ClientAuth != tls.NoClientCert {
		if len(authorities) == 0 {
			return nil, errors.New("clients are asked for certificates, which is the default as in Redis: " +
				"name their CA with --tls-ca-cert-file, or set --tls-auth-clients no")
		}
		t.authorities, t.tls.ClientCAs = authorities, newPool(authorities)
		t.doubts = append(t.doubts, doubtsAboutAuthorities(authorities)...)
		t.doubts = append(t.doubts, doubtsAboutSkipped(f.TLSSettings, c)...)
	}
	limitSessions(t.tls, f.TLSSettings)
	doubts, err := limitProtocols(t.tls, f.TLSSettings)
	t.doubts = append(t.doubts, doubts...)
	return t, err
}

// parseOwn returns the node's certificate, unless every client would refuse it.
func (f ClientFiles) parseOwn(c contents) (own tls.Certificate, chain []*x509.Certificate, err error) {
	cert, key := f.files()
	if own, err = c.keyPair(cert, key, f.Server.Passphrase); errors.Is(err, errEncrypted) {
		err = fmt.Errorf("%w: give it with --tls-key-file-pass", err)
	}
	if err == nil {
		err = c.checkComplete(cert)
	}
	if err != nil {
		return own, nil, err
	}
	if flaw := flawOfServer(own.Leaf, time.Now()); flaw != "" {
		return own, nil, fmt.Errorf("clients would refuse the certificate in %s: it %s (%s)", cert, flaw, seeManual)
	}
	chain, err = c.certificates(cert)
	return own, chain, err
}

// flawOfServer says why no client accepts a certificate, as the end of a sentence; "": some may.
func flawOfServer(leaf *x509.Certificate, now time.Time) string {
	const minute = "2006-01-02 15:04 UTC"
	switch {
	case now.After(leaf.NotAfter):
		return "expired on " + leaf.NotAfter.UTC().Format(minute) + ": make a new one"
	case now.Before(leaf.NotBefore):
		return "is not valid before " + leaf.NotBefore.UTC().Format(minute) + ": is a clock wrong?"
	case !isForServers(leaf):
		return "is not for servers: make a new one with extendedKeyUsage=serverAuth"
	case !isKeyForTLS(leaf.PublicKey):
		return "has a key that is too short for TLS: make a new one, with RSA of 2048 bits or more, P-256, P-384, P-521 or Ed25519"
	}
	return ""
}

// isKeyForTLS reports false for the keys that crypto/x509 reads, and crypto/tls cannot sign with.
func isKeyForTLS(public any) bool {
	switch key := public.(type) {
	case *rsa.PublicKey:
		return key.N.BitLen() >= 1024
	case *ecdsa.PublicKey:
		return key.Curve != elliptic.P224()
	}
	return true
}

// withRoot adds the authority that has signed the end of a chain, if it is among those given. The
// node's certificate need not come from an authority of its clients.
func withRoot(chain, authorities []*x509.Certificate) []*x509.Certificate {
	signers := slices.DeleteFunc(slices.Clone(authorities), func(ca *x509.Certificate) bool {
		return chain[len(chain)-1].CheckSignatureFrom(ca) != nil
	})
	if len(signers) == 0 {
		return chain
	}
	latest := slices.MaxFunc(signers, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	return append(slices.Clone(chain), latest)
}

// doubtsAbout returns what only some clients would refuse, and settings that contradict each other.
func (f ClientFiles) doubtsAbout(chain []*x509.Certificate) (doubts []string) {
	cert, _ := f.files()
	if err := chain[0].VerifyHostname(f.Host); f.Host != "" && err != nil {
		doubts = append(doubts, fmt.Sprintf("the certificate in %s %s. Until then, clients that check names cannot connect to that address, to which cluster and Sentinel clients are sent",
			cert, peer.DescribeFlaw(chain[0], err)))
	}
	for i, signer := range chain[1:] {
		if !slices.Equal(chain[i].RawIssuer, signer.RawSubject) {
			doubts = append(doubts, fmt.Sprintf("the chain in %s is out of order, which some clients refuse: after %q put its issuer %q, not %q",
				cert, chain[i].Subject, chain[i].Issuer, signer.Subject))
			break
		}
	}
	if f.CertificateUser && clientAuth[f.AuthClients] == tls.NoClientCert {
		doubts = append(doubts, "--tls-auth-clients-user has no effect, as clients are not asked for certificates: set --tls-auth-clients yes or optional")
	}
	return doubts
}

// doubtsAboutAuthorities warns if no client's certificate can be valid.
func doubtsAboutAuthorities(all []*x509.Certificate) []string {
	if slices.ContainsFunc(all, func(ca *x509.Certificate) bool { return time.Now().Before(ca.NotAfter) }) {
		return nil
	}
	return []string{"every CA in --tls-ca-cert-file and --tls-ca-cert-dir has expired, so all certificates of clients are refused"}
}

// doubtsAboutSkipped warns of the first certificate in tls-ca-cert-file that cannot be parsed.
func doubtsAboutSkipped(s admin.TLSSettings, c contents) []string {
	ca := caFile(s)
	for i, block := range c.blocks(ca, "CERTIFICATE") {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return []string{fmt.Sprintf("certificate %d in %s is not trusted: %v (%s)", i+1, ca, err, seeFormats)}
		}
	}
	return nil
}

// DialConfig returns the configuration with which MIGRATE connects to another server. It reads the
// files, so a new certificate needs no restart. Without authorities, those of the system count.
func DialConfig(s admin.TLSSettings) (*tls.Config, error) {
	prefix, pair := "tls-client-", s.Client
	if pair.Cert == "" && pair.Key == "" {
		prefix, pair = "--tls-", s.Server
	}
	cert := file{prefix + "cert-file", cmp.Or(pair.Cert, s.Server.Cert)}
	key := file{prefix + "key-file", cmp.Or(pair.Key, s.Server.Key)}
	var own []file
	if cert.path != "" {
		own = []file{cert, key}
	}
	c, err := readWithAuthorities(s, own...)
	if err != nil {
		return nil, err
	}
	config := new(tls.Config)
	if authorities, err := parseAuthorities(s, c); err != nil {
		return nil, err
	} else if len(authorities) > 0 {
		config.RootCAs = newPool(authorities)
	}
	if own != nil {
		config.Certificates = make([]tls.Certificate, 1)
		config.Certificates[0], err = c.keyPair(cert, key, pair.Passphrase)
	}
	return config, err
}
