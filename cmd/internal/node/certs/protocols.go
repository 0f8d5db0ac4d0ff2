package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/resp/admin"
)

// This file translates the settings that Redis passes to OpenSSL into a tls.Config.

// versions has the words of tls-protocols, in lower case.
var versions = map[string]uint16{
	"tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13,
}

// limitProtocols applies tls-protocols and tls-ciphers to c, which has its certificate. Where Go
// cannot do exactly what they say, it allows less, and returns a warning.
func limitProtocols(c *tls.Config, s admin.TLSSettings) (warnings []string, err error) {
	allowed, err := parseVersions(s.Protocols)
	if err != nil {
		return nil, err
	}
	c.MaxVersion = slices.Max(allowed)
	for c.MinVersion = c.MaxVersion; slices.Contains(allowed, c.MinVersion-1); {
		c.MinVersion--
	}
	if c.MinVersion != slices.Min(allowed) {
		warnings = append(warnings, "tls-protocols skips a version, which Go cannot: the oldest that is allowed is "+tls.VersionName(c.MinVersion))
	}
	if c.MaxVersion == tls.VersionTLS13 {
		if err := checkCiphersuites(s.Ciphersuites); err != nil {
			return nil, err
		}
	}
	if s.Ciphers == "" || c.MinVersion == tls.VersionTLS13 {
		return warnings, nil
	}
	var unknown []string
	if c.CipherSuites, unknown = parseCiphers(s.Ciphers); len(unknown) > 0 {
		warnings = append(warnings, "tls-ciphers names what Go does not offer, which is ignored: "+strings.Join(unknown, ", "))
	}
	isRSA := c.Certificates[0].Leaf.PublicKeyAlgorithm == x509.RSA
	fitsKey := func(id uint16) bool { return strings.HasPrefix(suites[id], byRSA) == isRSA }
	switch {
	case slices.ContainsFunc(c.CipherSuites, fitsKey):
		return warnings, nil
	case c.MaxVersion < tls.VersionTLS13:
		return nil, fmt.Errorf("tls-ciphers %q leaves no cipher suite that Go offers for the certificate's key: add ECDHE+AESGCM, or allow TLSv1.3 in tls-protocols", s.Ciphers)
	}
	c.MinVersion = tls.VersionTLS13
	return append(warnings, "tls-ciphers leaves no cipher suite that Go offers for the certificate's key, so clients need TLS 1.3: add ECDHE+AESGCM"), nil
}

// checkCiphersuites refuses a value of tls-ciphersuites that forbids one of the suites of TLS 1.3, because Go offers them all.
func checkCiphersuites(text string) error {
	allowed := strings.Split(strings.ReplaceAll(text, " ", ""), ":")
	for _, id := range []uint16{tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384, tls.TLS_CHACHA20_POLY1305_SHA256} {
		if name := tls.CipherSuiteName(id); text != "" && !slices.Contains(allowed, name) {
			return fmt.Errorf("tls-ciphersuites lacks %s, which Go cannot turn off in TLS 1.3: add it, or choose suites by tls-protocols TLSv1.2 and tls-ciphers", name)
		}
	}
	return nil
}

// parseVersions returns the versions that a value of tls-protocols allows.
func parseVersions(text string) (all []uint16, err error) {
	for word := range strings.FieldsSeq(text) {
		v, ok := versions[strings.ToLower(word)]
		if !ok {
			return nil, fmt.Errorf("tls-protocols %q: use TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3, separated by spaces", text)
		}
		all = append(all, v)
	}
	if all == nil {
		all = []uint16{tls.VersionTLS12, tls.VersionTLS13}
	}
	return all, nil
}

// Words of an OpenSSL cipher list that select several suites.
const (
	anySuite = "ALL DEFAULT HIGH ECDHE EECDH ECDH kECDHE kEECDH "
	byRSA    = anySuite + "aRSA "
	byECDSA  = anySuite + "aECDSA ECDSA "
	aesGCM   = "AES AESGCM TLSv1.2 "
	aesCBC   = "AES CBC SHA SHA1 TLSv1 TLSv1.0 "
	chaCha   = "CHACHA20 TLSv1.2 "
)

// suites has the cipher suites up to TLS 1.2 that Go considers secure, and the words that select
// each.
var suites = map[uint16]string{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256:       byECDSA + aesGCM + "AES128 ECDHE-ECDSA-AES128-GCM-SHA256",
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384:       byECDSA + aesGCM + "AES256 ECDHE-ECDSA-AES256-GCM-SHA384",
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: byECDSA + chaCha + "ECDHE-ECDSA-CHACHA20-POLY1305",
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA:          byECDSA + aesCBC + "AES128 ECDHE-ECDSA-AES128-SHA",
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA:          byECDSA + aesCBC + "AES256 ECDHE-ECDSA-AES256-SHA",
	tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256:         byRSA + aesGCM + "AES128 ECDHE-RSA-AES128-GCM-SHA256",
	tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384:         byRSA + aesGCM + "AES256 ECDHE-RSA-AES256-GCM-SHA384",
	tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256:   byRSA + chaCha + "ECDHE-RSA-CHACHA20-POLY1305",
	tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA:            byRSA + aesCBC + "AES128 ECDHE-RSA-AES128-SHA",
	tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA:            byRSA + aesCBC + "AES256 ECDHE-RSA-AES256-SHA",
}

// parseCiphers evaluates a cipher list, as openssl-ciphers(1) describes it, and returns the
// elements that ask for something that Go lacks. The order is not kept: Go chooses its own.
func parseCiphers(list string) (ids []uint16, unknown []string) {
	var banned []uint16
	for element := range strings.FieldsFuncSeq(list, func(r rune) bool { return strings.ContainsRune(":, ", r) }) {
		selector, directive, _ := strings.Cut(strings.TrimLeft(element, "!-+"), "@")
		if strings.HasPrefix(directive, "SECLEVEL") {
			unknown = append(unknown, "@"+directive)
		}
		selected := selectSuites(selector)
		switch element[0] {
		case '+', '@': // they change the order
		case '!':
			banned = append(banned, selected...)
		case '-':
			ids = slices.DeleteFunc(ids, func(id uint16) bool { return slices.Contains(selected, id) })
		default:
			if ids = append(ids, selected...); len(selected) == 0 {
				unknown = append(unknown, selector)
			}
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id uint16) bool { return slices.Contains(banned, id) }), unknown
}

// selectSuites returns the suites that have all words of a selector such as ECDHE+AESGCM.
func selectSuites(selector string) (ids []uint16) {
	for id, words := range suites {
		lacks := func(word string) bool { return !slices.Contains(strings.Fields(words), word) }
		if !slices.ContainsFunc(strings.Split(selector, "+"), lacks) {
			ids = append(ids, id)
		}
	}
	return ids
}

// limitSessions applies tls-session-caching and tls-session-cache-timeout. Sessions are resumed by
// tickets. Their keys belong to c, so after a reload every client is verified again.
func limitSessions(c *tls.Config, s admin.TLSSettings) {
	c.SessionTicketsDisabled = !s.SessionCaching
	c.WrapSession = func(conn tls.ConnectionState, session *tls.SessionState) ([]byte, error) {
		issued, err := time.Now().MarshalBinary()
		if err != nil {
			return nil, err
		}
		session.Extra = [][]byte{issued}
		return c.EncryptTicket(conn, session)
	}
	c.UnwrapSession = func(ticket []byte, conn tls.ConnectionState) (*tls.SessionState, error) {
		session, err := c.DecryptTicket(ticket, conn)
		var issued time.Time
		if session == nil || len(session.Extra) != 1 || issued.UnmarshalBinary(session.Extra[0]) != nil {
			return nil, err
		}
		if s.SessionTimeout > 0 && time.Since(issued) > s.SessionTimeout {
			return nil, nil // a full handshake follows
		}
		return session, nil
	}
}
