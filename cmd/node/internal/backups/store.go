package backups

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
)

// store is a flat place for files.
type store interface {
	// put stores a file under its name only if r ends without an error.
	put(ctx context.Context, name string, r io.Reader) error

	// get returns an error that wraps fs.ErrNotExist if there is no such file.
	get(ctx context.Context, name string) (io.ReadCloser, error)

	list(ctx context.Context) ([]string, error)

	// remove succeeds if there is no such file.
	remove(ctx context.Context, name string) error

	// address returns how an operator names a file, or with "" the store.
	address(name string) string
}

// Access is what a location needs beside its address.
type Access struct {
	KeyFile  string // age identities; the first one encrypts. "": backups are not encrypted
	Endpoint string // of S3, as http[s]://HOST[:PORT]. Default: AWS
	Region   string // Default: AWS_REGION, or what the server says of the bucket
	IAM      bool   // without keys in the environment, get credentials from STS or a metadata service
}

// openStore checks a location without touching it. Its errors do not repeat the location, which may hold a misplaced secret.
func openStore(location string, access Access) (store, error) {
	if rest, ok := strings.CutPrefix(location, "s3://"); ok {
		return openBucket(rest, access)
	}
	if location == "" || !filepath.IsAbs(location) && strings.ContainsAny(location, ":~$") || strings.ContainsAny(location, "\r\n") {
		return nil, errors.New("want a path or s3://BUCKET/PREFIX")
	}
	return directory(location), nil
}
