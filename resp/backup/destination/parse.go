package destination

import (
	"context"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// These errors do not quote the target: a URL may hold a secret.
var (
	errEmpty  = errors.New("the backup's location is empty: name a file, a folder or s3://BUCKET/PREFIX")
	errScheme = errors.New("a backup's location is a file, a folder or s3://BUCKET/PREFIX, and no other URL: " +
		"an S3 server's address goes in --s3-endpoint")
)

// urlScheme also matches a scheme with one slash, which would otherwise become a local folder.
var urlScheme = regexp.MustCompile(`^([a-zA-Z][a-zA-Z0-9+]+):/+`)

// ParseFolder returns the folder that a path, or a URL s3://BUCKET/PREFIX, names. It uses no network.
func ParseFolder(target string, s3 S3Options) (*Folder, error) {
	scheme := urlScheme.FindStringSubmatch(target)
	switch {
	case strings.TrimSpace(target) == "":
		return nil, errEmpty
	case scheme == nil:
		return &Folder{directory(filepath.Clean(target))}, nil
	case !strings.EqualFold(scheme[1], "s3"):
		return nil, errScheme
	}
	b, err := newBucket(strings.TrimPrefix(target, scheme[0]), s3)
	if err != nil {
		return nil, err
	}
	return &Folder{b}, nil
}

// Parse is like [ParseFolder] for a target that may also name one file; name is empty if it does
// not. A path names a folder if it is one, or ends in a slash. A URL names an object if it ends in
// .rdb or .gz.
func Parse(target string, s3 S3Options) (_ *Folder, name string, _ error) {
	if namesFile(target) {
		target, name = path.Split(target)
		if target == "" {
			target = "."
		}
	}
	folder, err := ParseFolder(target, s3)
	return folder, name, err
}

func namesFile(target string) bool {
	if scheme := urlScheme.FindString(target); scheme != "" {
		_, key, _ := strings.Cut(strings.TrimPrefix(target, scheme), "/")
		return strings.HasSuffix(key, rdbSuffix) || strings.HasSuffix(key, gzipSuffix)
	}
	info, err := os.Stat(target)
	isFolder := strings.HasSuffix(target, "/") || err == nil && info.IsDir()
	return !isFolder && strings.TrimSpace(target) != ""
}

// Source is a backup that is being read, as it is stored.
type Source struct {
	io.ReadCloser
	Path string
	Size int64 // 0 for a pipe
}

// Open opens the file or object that target names, or the newest backup if it names a folder.
func Open(ctx context.Context, target string, s3 S3Options) (*Source, error) {
	folder, name, err := Parse(target, s3)
	if err == nil && name == "" {
		name, err = folder.Newest(ctx)
	}
	if err != nil {
		return nil, err
	}
	r, size, err := folder.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	return &Source{ReadCloser: r, Path: folder.Path(name), Size: size}, nil
}
