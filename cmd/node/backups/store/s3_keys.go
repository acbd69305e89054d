package store

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"holdfast/cmd/node/internal/typed"
	"holdfast/resp/text"
)

// ErrNoCredentials is the error of every use of a bucket without credentials.
var ErrNoCredentials = errors.New("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, backup-s3-keys-file or backup-s3-iam")

func variable(name string) string { return typed.Clean(os.Getenv(name)) }

// keysOf returns the credentials that some variables name.
func keysOf(variable func(string) string) (_ *credentials.Credentials, ok bool) {
	id, secret := variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")
	return credentials.NewStaticV4(id, secret, variable("AWS_SESSION_TOKEN")), id != "" && secret != ""
}

// credentialsOf returns nil if there are none. It uses no chain of providers, so nothing asks a metadata service unbidden.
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

// readKeys reads lines of NAME=VALUE, as an env file or one profile of ~/.aws/credentials has them. Its errors quote neither
// the path nor the text: either may be a key.
func readKeys(path string) (*credentials.Credentials, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, errors.New(cmp.Or(errors.Unwrap(err), err).Error()) // not wrapped: fs.ErrNotExist means a missing backup
	}
	lines, err := text.Lines(data)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, line := range lines {
		name, value, _ := strings.Cut(strings.TrimPrefix(line.Text, "export "), "=")
		name = strings.ToUpper(typed.Clean(name))
		if _, twice := values[name]; twice && strings.HasPrefix(name, "AWS_") {
			return nil, fmt.Errorf("line %d repeats a name: keep one set of keys", line.Number)
		}
		value, _, _ = strings.Cut(value, " #") // no key has a space
		values[name] = typed.Clean(value)
	}
	keys, ok := keysOf(func(name string) string { return values[name] })
	if !ok {
		return nil, errors.New("want the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=... in it")
	}
	return keys, nil
}
