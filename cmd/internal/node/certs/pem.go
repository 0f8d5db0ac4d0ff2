package certs

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/youmark/pkcs8"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxPEMFile bounds a file of certificates or keys, in bytes.
const maxPEMFile = 4 << 20

// file is a path, and the setting that names it.
type file struct{ setting, path string }

func (f file) String() string { return f.setting + " " + f.path }

// contents are the texts of files that were read together.
type contents map[file][]byte

// readFiles reads as many of the files as it can.
func readFiles(files ...file) (contents, error) {
	all := contents{}
	var errs []error
	for _, f := range files {
		b, err := readFile(f.path)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", f.setting, err))
			continue
		}
		all[f] = b
	}
	return all, errors.Join(errs...)
}

// readFile reads a file as editors save it: in UTF-8, or in UTF-16 with a byte order mark.
func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe may block
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(transform.NewReader(f, unicode.BOMOverride(transform.Nop)), maxPEMFile+1))
	if len(b) > maxPEMFile {
		return nil, fmt.Errorf("%s has more than %d MiB, which no PEM file has", path, maxPEMFile>>20)
	}
	return b, err
}

// files returns the files in a fixed order.
func (c contents) files() []file {
	return slices.SortedFunc(maps.Keys(c), func(a, b file) int { return strings.Compare(a.String(), b.String()) })
}

func (c contents) checksum() [sha256.Size]byte {
	all := sha256.New()
	for _, f := range c.files() {
		one := sha256.Sum256(c[f])
		all.Write(one[:])
	}
	return [sha256.Size]byte(all.Sum(nil))
}

// text returns a file as encoding/pem needs it: with a line end between blocks, even where files
// without a final one were concatenated.
func (c contents) text(f file) []byte {
	return bytes.ReplaceAll(c[f], []byte("----------BEGIN"), []byte("-----\n-----BEGIN"))
}

// blocks returns the PEM blocks of a file whose type ends in suffix.
func (c contents) blocks(f file, suffix string) (all []*pem.Block) {
	for block, rest := pem.Decode(c.text(f)); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, suffix) {
			all = append(all, block)
		}
	}
	return all
}

// checkComplete fails if a file has a PEM block that cannot be decoded, as a half-written one has.
func (c contents) checkComplete(f file) error {
	if begun := bytes.Count(append([]byte("\n"), c.text(f)...), []byte("\n-----BEGIN")); begun > len(c.blocks(f, "")) {
		return fmt.Errorf("%s is cut off or damaged: a PEM block has no end, or is not in base64", f)
	}
	return nil
}

// errInnerMark refuses a file of which encoding/pem would skip a block without a word.
var errInnerMark = errors.New("a byte order mark stands before a PEM block in its middle: remove it")

// certificates returns the certificates of a file, at least one. Like crypto/tls, it skips those
// that it cannot parse.
func (c contents) certificates(f file) (all []*x509.Certificate, err error) {
	if bytes.Contains(c[f], []byte("\ufeff-----BEGIN")) {
		return nil, fmt.Errorf("%s: %w", f, errInnerMark)
	}
	for _, block := range c.blocks(f, "CERTIFICATE") {
		var cert *x509.Certificate
		if cert, err = x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, cert)
		}
	}
	switch {
	case len(all) > 0:
		return all, nil
	case err != nil:
		return nil, fmt.Errorf("%s: %w (%s)", f, err, seeFormats)
	}
	return nil, c.errNoBlock(f, "certificate")
}

// seeFormats ends the error about a file that OpenSSL may read, although Go does not.
const seeFormats = "docs/operate/tls.md says which files a node reads, and how to convert others"

// errNoBlock says what a file holds in place of the PEM block that it should hold.
func (c contents) errNoBlock(f file, what string) error {
	if blocks := c.blocks(f, ""); len(blocks) > 0 {
		return fmt.Errorf("%s holds no PEM %s, but a %q", f, what, blocks[0].Type)
	}
	return cmp.Or(c.checkComplete(f), fmt.Errorf("%s holds no PEM %s in its %d bytes (%s)", f, what, len(c[f]), seeFormats))
}

// errEncrypted says that a key is encrypted, and that no passphrase was given.
var errEncrypted = errors.New("the key has a passphrase")

// keyPair returns the certificates in cert with the key in key, which pass decrypts if necessary.
func (c contents) keyPair(cert, key file, pass string) (tls.Certificate, error) {
	chain, err := c.certificates(cert)
	if err != nil {
		return tls.Certificate{}, err
	}
	keys := c.blocks(key, "PRIVATE KEY")
	if len(keys) == 0 {
		return tls.Certificate{}, c.errNoBlock(key, "key")
	}
	plain, err := decryptKey(keys[0], pass)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w", key, err)
	}
	keyText := pem.EncodeToMemory(plain)
	pair, err := tls.X509KeyPair(c.text(cert), keyText)
	if err != nil {
		return pair, fmt.Errorf("%s with %s: %w", cert, key, explainMismatch(chain, keyText, err))
	}
	return pair, nil
}

// explainMismatch says why a key cannot be used with a chain.
func explainMismatch(chain []*x509.Certificate, keyText []byte, err error) error {
	if !strings.Contains(err.Error(), "does not match") { // crypto/tls has no type for it
		return fmt.Errorf("%w (%s)", err, seeFormats)
	}
	for i, cert := range chain {
		if _, err := tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}), keyText); err == nil {
			return fmt.Errorf("the key is of certificate %d in the file: the node's own has to be the first, and each CA after the certificate that it has signed", i+1)
		}
	}
	return errors.New("the key is of another certificate")
}

var errPassphrase = errors.New("the passphrase is wrong")

// decryptKey returns a key without encryption. OpenSSL writes encrypted keys in PKCS#8, or with the
// headers of RFC 1423.
func decryptKey(key *pem.Block, pass string) (*pem.Block, error) {
	isPKCS8 := key.Type == "ENCRYPTED PRIVATE KEY"
	switch {
	case !isPKCS8 && key.Headers["DEK-Info"] == "":
		return key, nil
	case pass == "":
		return nil, errEncrypted
	case !isPKCS8:
		//lint:ignore SA1019 the format allows a padding oracle, but only the operator supplies files
		der, err := x509.DecryptPEMBlock(key, []byte(pass))
		if errors.Is(err, x509.IncorrectPasswordError) {
			err = errPassphrase
		}
		return &pem.Block{Type: key.Type, Bytes: der}, err
	}
	der, err := decryptPKCS8(key.Bytes, pass)
	return &pem.Block{Type: "PRIVATE KEY", Bytes: der}, err
}

func decryptPKCS8(der []byte, pass string) (_ []byte, err error) {
	defer func() {
		if recover() != nil { // package pkcs8 passes wrong lengths on to crypto/cipher, which panics
			err = errors.New("the encrypted key is damaged")
		}
	}()
	key, err := pkcs8.ParsePKCS8PrivateKey(der, []byte(pass))
	switch {
	case err == nil:
		return x509.MarshalPKCS8PrivateKey(key)
	case strings.Contains(err.Error(), "incorrect password"):
		return nil, errPassphrase
	}
	return nil, fmt.Errorf("%w: encrypt the key again, with openssl pkey -aes256 -in FILE -out FILE.new", err)
}

func newPool(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}
