// Package store keeps files in a directory or under a prefix in an S3 bucket. It does not interpret their contents.
package store

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
)

// Store is a directory or an S3 prefix that holds files. A file's name has the form FILE or FOLDER/FILE.
type Store interface {
	// Put stores the contents of r under name. The file appears only if r is read to its end without an error. size is
	// the length in bytes, or -1 if it is unknown.
	Put(ctx context.Context, name string, r io.Reader, size int64) error

	// Get opens a file for reading. If the file does not exist, the error wraps fs.ErrNotExist.
	Get(ctx context.Context, name string) (io.ReadCloser, error)

	// List returns the names of the files in folder, which is "" or ends with a slash. The names include the folder. If
	// after is not "", List returns only the names that sort after it.
	List(ctx context.Context, folder, after string) ([]string, error)

	// Remove deletes a file. It also succeeds if the file does not exist.
	Remove(ctx context.Context, name string) error

	// Address returns a file's path or s3:// URL, as an operator would write it. For the name "" it returns the address
	// of the store itself.
	Address(name string) string
}

// S3 holds the settings for reaching a bucket, other than its name and prefix.
type S3 struct {
	Endpoint   string // http[s]://HOST[:PORT]; the default is AWS
	Region     string // defaults to the region in Endpoint or AWS_REGION, until the server names the bucket's region
	Addressing string // S3 addressing style: "path" or "virtual"; with any other value, it is chosen by the endpoint
	KeysFile   string // file with AWS_ACCESS_KEY_ID and related variables; it overrides the environment, and is reread
	IAM        bool   // if no static keys are set, get credentials from STS or a metadata service

	SSE      string // server-side encryption that uploads ask for: "AES256" or "aws:kms"; none with any other value
	KMSKeyID string // KMS key for "aws:kms"; the default is the server's

	Log *slog.Logger // told when KeysFile changes or becomes unusable; may be nil
}

// IsS3 reports whether a location is an s3:// URL.
func IsS3(location string) bool { return strings.HasPrefix(location, "s3://") }

// Canonical normalizes a location that Open accepts, so that different spellings of it compare equal.
func Canonical(location string) string {
	rest, isS3 := strings.CutPrefix(location, "s3://")
	if !isS3 {
		return filepath.Clean(location)
	}
	name, prefix, _ := strings.Cut(rest, "/")
	return "s3://" + strings.TrimSuffix(name+"/"+strings.Trim(prefix, "/"), "/")
}

// Open validates a location, which is a path or s3://BUCKET/PREFIX, and returns its Store without accessing it. Errors
// do not quote the location, which may hold a misplaced secret.
func Open(location string, s3 S3) (Store, error) {
	if rest, ok := strings.CutPrefix(location, "s3://"); ok {
		return openBucket(rest, s3, nil)
	}
	if location == "" || !filepath.IsAbs(location) && strings.ContainsAny(location, ":~$") || strings.ContainsAny(location, "\r\n") {
		return nil, errors.New("want a path or s3://BUCKET/PREFIX")
	}
	return directory(location), nil
}
