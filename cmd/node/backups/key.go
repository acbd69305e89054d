package backups

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"holdfast/resp/text"
)

// NoKey is the value of backup-key-file with which an operator chooses backups without encryption.
const NoKey = "none"

// NewKey returns a random key, as a line of a key file without its line end.
func NewKey() (string, error) {
	//lint:ignore SA1019 A post-quantum key adds 1.5 KB to every segment of an archive, and age before 1.3 cannot decrypt with it.
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return "", err
	}
	return identity.String(), nil
}

// identities reads the age identities from the key file, and also returns the recipient of the first identity, which is
// used to encrypt. Both are nil if no key file is configured. Errors quote neither the path nor the file's text,
// because either may be a secret key.
func (d destination) identities() (all []age.Identity, first age.Recipient, err error) {
	if d.keyFile == "" {
		return nil, nil, nil
	}
	data, err := os.ReadFile(d.keyFile)
	if err != nil {
		// Do not wrap the error from reading the key file, because callers would take fs.ErrNotExist for a missing
		// backup.
		return nil, nil, fmt.Errorf("backup-key-file: %v", errors.Unwrap(err))
	}
	lines, err := text.Lines(data)
	if err != nil {
		return nil, nil, fmt.Errorf("backup-key-file: %w", err)
	}
	var trimmed bytes.Buffer
	for _, line := range lines {
		fmt.Fprintln(&trimmed, line.Text)
	}
	all, err = age.ParseIdentities(&trimmed)
	if err == nil {
		switch identity := all[0].(type) {
		case *age.X25519Identity:
			return all, identity.Recipient(), nil
		case *age.HybridIdentity:
			return all, identity.Recipient(), nil
		}
	}
	if slices.ContainsFunc(lines, func(line text.Line) bool { return strings.HasPrefix(line.Text, "age1") }) {
		return nil, nil, errors.New("backup-key-file: this is a recipient, the public half of a key. Nodes read each backup back to verify it, " +
			"so they need the private half, which begins with AGE-SECRET-KEY-")
	}
	return nil, nil, errors.New("backup-key-file: want a file from holdfast backups keygen or age-keygen, with lines that begin with AGE-SECRET-KEY-")
}

// fingerprint returns a short hash of an age recipient (a public key), or "" for nil.
func fingerprint(to age.Recipient) string {
	if to == nil {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, to)))
}
