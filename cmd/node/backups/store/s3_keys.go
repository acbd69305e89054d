package store

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"holdfast/cmd/node/internal/flagvalue"
)

// ErrNoCredentials is returned by every operation on a bucket for which no credentials are configured.
var ErrNoCredentials = errors.New("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, backup-s3-keys-file or backup-s3-iam")

func variable(name string) string { return flagvalue.Clean(os.Getenv(name)) }

// keysOf returns credentials from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, which it looks up with
// the given function. ok is false if the id or the secret is missing.
func keysOf(variable func(string) string) (keys credentials.Value, ok bool) {
	keys = credentials.Value{
		AccessKeyID:     variable("AWS_ACCESS_KEY_ID"),
		SecretAccessKey: variable("AWS_SECRET_ACCESS_KEY"),
		SessionToken:    variable("AWS_SESSION_TOKEN"),
		SignerType:      credentials.SignatureV4,
	}
	return keys, keys.AccessKeyID != "" && keys.SecretAccessKey != ""
}

func static(keys credentials.Value) *credentials.Credentials {
	return credentials.New(&credentials.Static{Value: keys})
}

// ambientCredentials returns the credentials from the environment, else from IAM if that is enabled, and otherwise nil.
// It avoids the usual provider chain, so that no metadata service is contacted unless the operator has asked for it.
func ambientCredentials(s3 S3) *credentials.Credentials {
	if keys, ok := keysOf(variable); ok {
		return static(keys)
	}
	if s3.IAM {
		return credentials.NewIAM("")
	}
	return nil
}

// readKeys reads S3 credentials from a file of NAME=VALUE lines. Errors quote neither the path nor the file's text,
// because either may be a secret key.
func readKeys(path string) (keys credentials.Value, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		// Do not wrap the error, because callers would take fs.ErrNotExist for a missing backup.
		return keys, errors.New(cmp.Or(errors.Unwrap(err), err).Error())
	}
	values, err := flagvalue.Variables(data)
	if err != nil {
		return keys, err
	}
	keys, ok := keysOf(func(name string) string { return values[name] })
	if !ok {
		return keys, errors.New("want the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=... in it")
	}
	return keys, nil
}

// keysFile is a credentials.Provider for a file that may be replaced at any time.
type keysFile struct {
	path string
	log  *slog.Logger
	try  func(context.Context, credentials.Value) error // sends a harmless request with other credentials
	keys atomic.Pointer[credentials.Value]

	mu      sync.Mutex // serializes reread
	problem string     // why the file is not in use, as last logged; "" while it is
}

func openKeysFile(path string, log *slog.Logger) (*keysFile, error) {
	keys, err := readKeys(path)
	f := &keysFile{path: path, log: cmp.Or(log, slog.New(slog.DiscardHandler))}
	f.keys.Store(&keys)
	return f, err
}

func (f *keysFile) Retrieve() (credentials.Value, error) { return *f.keys.Load(), nil }

func (f *keysFile) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return f.Retrieve()
}

// IsExpired is always true, so that minio-go caches nothing.
func (*keysFile) IsExpired() bool { return true }

// reread adopts the credentials that the file has. If they are unusable, it keeps the former ones and logs why, once for
// each reason.
func (f *keysFile) reread(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	keys, err := readKeys(f.path)
	isNew := keys != *f.keys.Load()
	if err == nil && isNew {
		err = f.verify(ctx, keys)
	}
	switch {
	case err == nil && (isNew || f.problem != ""):
		f.keys.Store(&keys)
		f.problem = ""
		f.log.Info("S3 credentials reloaded")
	case err != nil && err.Error() != f.problem:
		f.problem = err.Error()
		f.log.Warn("backup-s3-keys-file is unusable; keeping the former S3 credentials", "error", err)
	}
}

// trialTimeout bounds the request with which new credentials are tried.
const trialTimeout = 10 * time.Second

// verify returns an error if the server rejects the credentials. Only the server can tell that a file ends in the middle
// of a secret, or that a new key is not active yet.
func (f *keysFile) verify(ctx context.Context, keys credentials.Value) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	var r refusal
	if err := f.try(ctx, keys); errors.As(err, &r) && r.rejectsCredentials() {
		return err
	}
	return nil
}
