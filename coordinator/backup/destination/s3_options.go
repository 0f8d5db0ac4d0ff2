package destination

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/dynaring/dynaring/coordinator/backup/stall"
)

const (
	amazonEndpoint = "https://s3.amazonaws.com"

	s3DialTimeout  = 5 * time.Second
	s3StallTimeout = 30 * time.Second // without a byte in either direction
	s3Attempts     = 6                // of each request
)

// These errors quote nothing, because the text at fault may hold a secret.
var (
	errEndpoint = errors.New("the S3 endpoint (--s3-endpoint, or AWS_ENDPOINT_URL) is malformed: " +
		"write https://HOST[:PORT] or http://HOST[:PORT], without a bucket or a key")
	errNoCredentials = errors.New("there are no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
		"or AWS_PROFILE for a profile in ~/.aws, or use --s3-instance-role")
	errAWSFile = errors.New("a file of AWS settings (~/.aws/config or ~/.aws/credentials) cannot be read, " +
		"or has a line that is not NAME = VALUE")
)

// S3Flags are the names of the flags that [S3Options.Register] defines.
var S3Flags = []string{"s3-endpoint", "s3-region", "s3-instance-role"}

// S3Options say how to reach S3. What is empty here, and the credentials, come from the variables
// and files that Amazon's own tools read.
type S3Options struct {
	Endpoint     string
	Region       string
	InstanceRole bool // get credentials from the metadata service of the machine, task or pod
}

// Register defines the flags on fs.
func (o *S3Options) Register(fs *flag.FlagSet) {
	fs.StringVar(&o.Endpoint, "s3-endpoint", "", "`URL` an S3 server (default: AWS_ENDPOINT_URL, ~/.aws/config, or Amazon)")
	fs.StringVar(&o.Region, "s3-region", "", "`NAME` the bucket's region (default: AWS_REGION, ~/.aws/config, or ask)")
	fs.BoolVar(&o.InstanceRole, "s3-instance-role", false, "use the IAM role of this machine, task or pod, in place of\n"+
		"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ~/.aws/credentials")
}

// newClient returns a client that has not used the network yet.
func (o S3Options) newClient() (*minio.Core, error) {
	profile, err := readProfile()
	if err != nil {
		return nil, err
	}
	endpoint, err := parseEndpoint(cmp.Or(o.Endpoint, getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"),
		profile["endpoint_url"], amazonEndpoint))
	if err != nil {
		return nil, err
	}
	transport, err := newTransport(cmp.Or(getenv("AWS_CA_BUNDLE"), profile["ca_bundle"]))
	if err != nil {
		return nil, err
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds:      o.credentials(),
		Secure:     endpoint.Scheme == "https",
		Region:     cmp.Or(o.Region, getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION"), profile["region"]),
		Transport:  transport,
		MaxRetries: s3Attempts,
	})
	if err != nil {
		return nil, errEndpoint
	}
	return client, nil
}

// getenv ignores the carriage return that a file of variables from Windows leaves.
func getenv(name string) string { return strings.TrimSpace(os.Getenv(name)) }

func (o S3Options) credentials() *credentials.Credentials {
	id, secret := getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY")
	switch {
	case o.InstanceRole:
		return credentials.NewIAM("")
	case id != "" && secret != "":
		return credentials.NewStaticV4(id, secret, getenv("AWS_SESSION_TOKEN"))
	}
	return credentials.New(&profileCredentials{})
}

// profileCredentials are those of the profile in ~/.aws. They are never anonymous.
type profileCredentials struct{ credentials.FileAWSCredentials }

func (p *profileCredentials) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	value, err := p.FileAWSCredentials.RetrieveWithCredContext(c)
	switch {
	case ini.IsErrDelimiterNotFound(err), ini.IsErrEmptyKeyName(err):
		return value, errAWSFile
	case err == nil && value.AccessKeyID == "", errors.Is(err, fs.ErrNotExist):
		return value, errNoCredentials
	case err != nil:
		// After a colon, the parser of the file quotes the line at fault.
		reason, _, _ := strings.Cut(err.Error(), ": ")
		return value, fmt.Errorf("%w (the profile: %s)", errNoCredentials, reason)
	}
	return value, nil
}

// readProfile returns the settings of the chosen profile in ~/.aws/config, if there is one. The
// client library takes only credentials from it.
func readProfile() (map[string]string, error) {
	home, _ := os.UserHomeDir() // a service may have none
	file, err := ini.Load(cmp.Or(getenv("AWS_CONFIG_FILE"), filepath.Join("/", home, ".aws", "config")))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, errAWSFile
	}
	section := cmp.Or(getenv("AWS_PROFILE"), "default")
	if file.HasSection("profile " + section) {
		section = "profile " + section
	}
	return file.Section(section).KeysHash(), nil
}

// parseEndpoint takes a host without a scheme for HTTPS.
func parseEndpoint(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(strings.TrimSuffix(text, "/"))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || u.Path+u.RawQuery != "" {
		return nil, errEndpoint
	}
	return u, nil
}

// newTransport trusts the authorities in the file caBundle, or else those of the machine.
func newTransport(caBundle string) (*http.Transport, error) {
	t := &http.Transport{
		Proxy:              http.ProxyFromEnvironment,
		DialContext:        dialS3,
		DisableCompression: true, // an object is read as it is stored
	}
	if caBundle == "" {
		return t, nil
	}
	authorities, err := os.ReadFile(caBundle)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
	if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s holds no PEM certificate", caBundle)
	}
	return t, nil
}

func dialS3(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: s3DialTimeout}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return stall.Conn{Conn: conn, Timeout: s3StallTimeout}, nil
}
