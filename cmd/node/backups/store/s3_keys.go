package store

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"holdfast/cmd/node/internal/flagvalue"
)

// ErrNoCredentials is returned by every operation on a bucket for which no credentials are configured.
var ErrNoCredentials = errors.New("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, backup-s3-keys-file or backup-s3-iam")

func variable(name string) string { return flagvalue.Clean(os.Getenv(name)) }

// keysOf returns static credentials from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, which it looks
// up with the given function. ok is false if the id or the secret is missing.
func keysOf(variable func(string) string) (_ *credentials.Credentials, ok bool) {
	id, secret := variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")
	return credentials.NewStaticV4(id, secret, variable("AWS_SESSION_TOKEN")), id != "" && secret != ""
}

// credentialsOf returns the credentials from the keys file, else from the environment, else from IAM if that is
// enabled, and otherwise nil. It avoids the usual provider chain, so that no metadata service is contacted unless the
// operator has asked for it.
func credentialsOf(s3 S3) (*credentials.Credentials, error) {
	if s3.KeysFile != "" {
		keys, err := readKeys(s3.KeysFile)
		if err != nil {
			return nil, fmt.Errorf("backup-s3-keys-file: %w", err)
		}
		return keys, nil
	}
	if keys, ok := keysOf(variable); ok {
		return keys, nil
	}
	if s3.IAM {
		return credentials.NewIAM(""), nil
	}
	return nil, nil
}

// readKeys reads S3 credentials from a file of NAME=VALUE lines. Errors quote neither the path nor the file's text,
// because either may be a secret key.
func readKeys(path string) (*credentials.Credentials, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		// Do not wrap the error, because callers would take fs.ErrNotExist for a missing backup.
		return nil, errors.New(cmp.Or(errors.Unwrap(err), err).Error())
	}
	values, err := flagvalue.Variables(data)
	if err != nil {
		return nil, err
	}
	keys, ok := keysOf(func(name string) string { return values[name] })
	if !ok {
		return nil, errors.New("want the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=... in it")
	}
	return keys, nil
}
