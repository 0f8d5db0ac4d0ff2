package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// CheckCertificate checks whether other nodes will accept a node's certificate, both as a
// server at host and as a client. authorities are the CAs that all nodes trust. The error names
// everything that is wrong, each as the end of a sentence about the certificate. On success it
// returns the chain from the certificate to its CA.
func CheckCertificate(own tls.Certificate, authorities *x509.CertPool, host string) ([]*x509.Certificate, error) {
	leaf, between := own.Leaf, x509.NewCertPool()
	for _, der := range own.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil { // crypto/tls skips what it cannot parse, too
			between.AddCert(c)
		}
	}
	var errs []error
	wrong := func(err error) {
		if err != nil {
			errs = append(errs, errors.New(DescribeFlaw(leaf, err)))
		}
	}
	verify := func(use x509.ExtKeyUsage) (chains [][]*x509.Certificate, err error) {
		return leaf.Verify(x509.VerifyOptions{Roots: authorities, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{use}})
	}
	wrong(leaf.VerifyHostname(host))
	chains, err := verify(x509.ExtKeyUsageAny)
	if wrong(err); err == nil {
		for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
			if _, err := verify(use); err != nil {
				wrong(err)
				break // the advice is the same for both
			}
		}
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return byEnd(ExpiresFirst(a), ExpiresFirst(b)) }), nil
}

// ExpiresFirst returns the certificate of a chain that expires first.
func ExpiresFirst(chain []*x509.Certificate) *x509.Certificate { return slices.MinFunc(chain, byEnd) }

func byEnd(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// DescribeFlaw says why a node refuses a certificate, and what to do about it, as the end of a
// sentence about the certificate.
func DescribeFlaw(c *x509.Certificate, err error) string {
	var host x509.HostnameError
	var invalid x509.CertificateInvalidError
	var stranger x509.UnknownAuthorityError
	switch {
	case errors.As(err, &host):
		kind := "DNS"
		if net.ParseIP(host.Host) != nil {
			kind = "IP"
		}
		return fmt.Sprintf("is not valid for %s, the address of its node, but only for %s: make a new one with subjectAltName=%s:%s", host.Host, subjectAltNames(c), kind, host.Host)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		which := ""
		if invalid.Cert != nil && !invalid.Cert.Equal(c) {
			c, which = invalid.Cert, "comes from a CA ("+invalid.Cert.Subject.String()+") that "
		}
		if time.Now().Before(c.NotBefore) {
			return fmt.Sprintf("%sis not valid before %s: is a clock wrong?", which, formatMinute(c.NotBefore))
		}
		return fmt.Sprintf("%sexpired on %s: make a new one", which, formatMinute(c.NotAfter))
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return "is not for both servers and clients, and a node is both: make a new one with extendedKeyUsage=serverAuth,clientAuth"
	case errors.As(err, &stranger):
		return fmt.Sprintf("was signed by %q, which --tls-ca does not hold, or only with another key: give all nodes the same --tls-ca, with the CAs of all their certificates", c.Issuer)
	}
	return "is not accepted: " + strings.TrimPrefix(err.Error(), "x509: ")
}

// formatMinute prints a date with the time of day, because the date may be today.
func formatMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// subjectAltNames lists the names and addresses that a certificate is valid for. The common
// name does not count.
func subjectAltNames(c *x509.Certificate) string {
	all := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	if len(all) == 0 {
		return "no name at all (a common name, CN=…, does not count)"
	}
	return strings.Join(all, ", ")
}
