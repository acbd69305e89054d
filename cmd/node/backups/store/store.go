// Package store keeps files in a directory or below a prefix in S3. It knows nothing of what they hold.
package store

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
)

// Store is a place for files. A name is FILE or FOLDER/FILE.
type Store interface {
	// Put stores a file under its name only if r ends without an error. size is -1 if it is unknown.
	Put(ctx context.Context, name string, r io.Reader, size int64) error

	// Get returns an error that wraps fs.ErrNotExist if there is no such file.
	Get(ctx context.Context, name string) (io.ReadCloser, error)

	// List returns the names in a folder, which is "" or ends with a slash, that sort after a name.
	List(ctx context.Context, folder, after string) ([]string, error)

	// Remove succeeds if there is no such file.
	Remove(ctx context.Context, name string) error

	// Address returns how an operator names a file, or with "" the store.
	Address(name string) string
}

// S3 is what a bucket needs beside its address.
type S3 struct {
	Endpoint   string // as http[s]://HOST[:PORT]. Default: AWS
	Region     string // Default: that in the endpoint's name or AWS_REGION, until the server names the bucket's
	Addressing string // "path" or "virtual"; anything else lets the endpoint decide
	KeysFile   string // has AWS_ACCESS_KEY_ID and its kin, and precedes the environment
	IAM        bool   // without keys, get credentials from STS or a metadata service
}

// IsS3 reports whether a location is a bucket.
func IsS3(location string) bool { return strings.HasPrefix(location, "s3://") }

// Canonical returns the same text for all spellings of a location that Open accepts.
func Canonical(location string) string {
	rest, isS3 := strings.CutPrefix(location, "s3://")
	if !isS3 {
		return filepath.Clean(location)
	}
	name, prefix, _ := strings.Cut(rest, "/")
	return "s3://" + strings.TrimSuffix(name+"/"+strings.Trim(prefix, "/"), "/")
}

// Open checks a location without touching it. Its errors do not repeat the location, which may hold a misplaced secret.
func Open(location string, s3 S3) (Store, error) {
	if rest, ok := strings.CutPrefix(location, "s3://"); ok {
		return openBucket(rest, s3, nil)
	}
	if location == "" || !filepath.IsAbs(location) && strings.ContainsAny(location, ":~$") || strings.ContainsAny(location, "\r\n") {
		return nil, errors.New("want a path or s3://BUCKET/PREFIX")
	}
	return directory(location), nil
}
