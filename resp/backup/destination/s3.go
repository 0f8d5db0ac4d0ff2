package destination

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

var errBucketName = errors.New("write s3://BUCKET or s3://BUCKET/PREFIX: " +
	"the server's address goes in --s3-endpoint, and keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")

// ErrDenied matches the error of a request that S3's policy does not allow the key.
var ErrDenied = errors.New("access is denied")

// bucket is a store under a prefix of an S3 bucket.
type bucket struct {
	client *minio.Core
	name   string
	prefix string // empty, or ends in a slash

	answered              atomic.Bool   // the server has answered some request
	maxOutage, firstPause time.Duration // tests shorten them
}

// newBucket takes BUCKET/PREFIX.
func newBucket(location string, o S3Options) (*bucket, error) {
	name, prefix, _ := strings.Cut(location, "/")
	if s3utils.CheckValidBucketName(name) != nil || strings.Contains(name, ":") {
		return nil, errBucketName
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	client, err := o.newClient()
	return &bucket{client: client, name: name, prefix: prefix, maxOutage: maxOutage, firstPause: firstRetryPause}, err
}

func (b *bucket) path(name string) string { return "s3://" + b.name + "/" + b.prefix + name }

func (b *bucket) list(ctx context.Context) (backups []Backup, _ error) {
	err := b.retry(ctx, func() (err error) {
		backups, err = b.listOnce(ctx)
		return err
	})
	return backups, b.explain("", err)
}

func (b *bucket) listOnce(ctx context.Context) ([]Backup, error) {
	var backups []Backup
	for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if object.Err != nil {
			return nil, object.Err
		}
		if backup, ok := parseName(strings.TrimPrefix(object.Key, b.prefix)); ok {
			backup.Size = object.Size
			backups = append(backups, backup)
		}
	}
	return backups, ctx.Err() // the iterator just ends with its context
}

func (b *bucket) remove(ctx context.Context, name string) error {
	err := b.retry(ctx, func() error { return b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}) })
	return b.explain(name, err)
}

// s3Advice says what to do about the error codes of S3. The server's own message is not shown
// for these, because it may quote a credential.
var s3Advice = map[string]string{
	"NoSuchBucket":                 "there is no such bucket: create it, or correct its name or the endpoint",
	"NoSuchKey":                    "there is no such object",
	"InvalidAccessKeyId":           "the access key is unknown: check AWS_ACCESS_KEY_ID, and the endpoint",
	"SignatureDoesNotMatch":        "the secret key is wrong: check AWS_SECRET_ACCESS_KEY",
	"ExpiredToken":                 "the credentials have expired: renew them",
	"InvalidToken":                 "the session token is wrong: check AWS_SESSION_TOKEN",
	"AccessDenied":                 "access is denied: check the credentials, and what they may do in this bucket",
	"AuthorizationHeaderMalformed": "the region or the access key is wrong: check --s3-region and AWS_ACCESS_KEY_ID",
	"PermanentRedirect":            "the bucket is in another region: name it with --s3-region",
	"RequestTimeTooSkewed":         "this machine's clock is wrong: check NTP",
}

// explain rewords an error about an object to say what to do; nil stays nil.
func (b *bucket) explain(name string, err error) error {
	if err == nil {
		return nil
	}
	place := fmt.Sprintf("%s at %s", b.path(name), b.client.EndpointURL())
	if reply, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return refusal{place + ": " + replyAdvice(reply), reply.Code}
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%s: %w: name its CA certificate in AWS_CA_BUNDLE", place, errors.Unwrap(err))
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return fmt.Errorf("%s: the server does not speak TLS: write its endpoint with http://", place)
	}
	if failed, ok := errors.AsType[*url.Error](err); ok && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("%s: no answer from an S3 server (%w): check --s3-endpoint or AWS_ENDPOINT_URL", place, failed.Err)
	}
	return fmt.Errorf("%s: %w", place, err)
}

// refusal is an error reply of S3, reworded.
type refusal struct{ text, code string }

func (r refusal) Error() string { return r.text }

func (r refusal) Is(target error) bool {
	return target == ErrDenied && r.code == "AccessDenied" || target == fs.ErrNotExist && r.code == "NoSuchKey"
}

func replyAdvice(reply minio.ErrorResponse) string {
	if advice, ok := s3Advice[reply.Code]; ok {
		return fmt.Sprintf("%s (%s)", advice, reply.Code)
	}
	return fmt.Sprintf("the server answers with status %d, %.50q: %.200q", reply.StatusCode, reply.Code, reply.Message)
}

// Endpoint returns the URL of the folder's S3 server; "" if it is a directory.
func (f *Folder) Endpoint() string {
	if b, ok := f.store.(*bucket); ok {
		return b.client.EndpointURL().String()
	}
	return ""
}
