package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cluster/peertls"
	"holdfast/internal/atomicfile"
	"holdfast/resp/text"
)

// ParseSecrets returns the words of a secret file outside its comments.
func ParseSecrets(data []byte) (secrets []string, err error) {
	lines, err := text.Lines(data)
	if err != nil {
		return nil, err
	}
	for _, line := range lines {
		words := strings.FieldsFunc(line.Text, text.IsBlank)
		if line.IsComment() && (len(words) > 1 || isShortSecret(line.Text) || strings.Trim(line.Text, "#-=") == "") {
			continue
		}
		if line.IsComment() && len(lines) > 1 {
			return nil, fmt.Errorf("line %d could be a secret or a comment: put a space after the # of a comment", line.Number)
		}
		if err := line.Check(); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(words, isShortSecret) {
			return nil, fmt.Errorf("line %d is no secret: want at least %d random characters without spaces; a comment needs a line of its own",
				line.Number, peertls.MinSecret)
		}
		secrets = append(secrets, words...)
	}
	return secrets, nil
}

// AcceptEachOther takes the secrets of two nodes. A node presents its first secret, and accepts all.
func AcceptEachOther(a, b []string) bool {
	return len(a) > 0 && len(b) > 0 && slices.Contains(a, b[0]) && slices.Contains(b, a[0])
}

// warnOfQuotes names the usual cause of "a different secret". The quotes stay, because all nodes of a cluster may have them.
func warnOfQuotes(log *slog.Logger, data []byte) {
	secrets, _ := ParseSecrets(data)
	if slices.ContainsFunc(secrets, func(secret string) bool { return strings.IndexAny(secret, `"'“„‘`) == 0 }) {
		log.Warn("the secret has quotes around it, which are part of it: a node without them has a different secret")
	}
}

func isShortSecret(word string) bool { return len(word) < peertls.MinSecret }

// fromSecrets makes credentials of a secret file's contents. former is what the earlier releases read in its place.
func (u Upgrade) fromSecrets(data, former []byte) (*peertls.Credentials, error) {
	secrets, err := ParseSecrets(data)
	for _, secret := range secrets { // an upgraded node may present it so, until its file is saved without the BOM
		secrets = append(secrets, "\ufeff"+secret)
	}
	if old := formerSecrets(former, data); len(u.differing) > 0 && len(old) > 0 {
		secrets = append(old, secrets...) // they come first, because the nodes that are not upgraded accept no other
		err = nil                         // the former reading is enough
	}
	if err != nil {
		return nil, err
	}
	return peertls.FromSecrets(strings.Join(secrets, "\n"))
}

// WithoutPath removes the path from an error of the file system, for a flag that is easily given the credential itself.
func WithoutPath(err error) error {
	if pathError, ok := errors.AsType[*fs.PathError](err); ok {
		return pathError.Err
	}
	return err
}

// MakeSecret writes a new secret, unless the file is there. Several nodes may do so at the same time
// in a directory that they share: all of them then have the secret of the first.
func MakeSecret(log *slog.Logger, file string) error {
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	unfinished, err := os.CreateTemp(filepath.Dir(file), ".secret-*") // for its owner only
	if err != nil {
		return err
	}
	defer os.Remove(unfinished.Name())
	_, err = fmt.Fprintln(unfinished, peertls.NewSecret())
	if err := errors.Join(err, unfinished.Sync(), unfinished.Close()); err != nil {
		return err
	}
	err = os.Link(unfinished.Name(), file) // fails if there is one meanwhile
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	log.Info("generated a cluster secret; copy the file of --secret-file to every node")
	return atomicfile.SyncDir(filepath.Dir(file))
}

// ParsePassword returns the password in a password file, without the white space around it. If the file is not text, it
// returns a *text.Error, and the bytes that the password then consists of.
func ParsePassword(data []byte) (string, error) {
	decoded, err := text.Decode(data)
	if err != nil {
		return strings.TrimSpace(string(data)), err
	}
	lines, _ := text.Lines(data)
	if at := slices.IndexFunc(lines, text.Line.IsComment); at >= 0 && len(lines) > 1 {
		return "", fmt.Errorf("line %d looks like a comment: the file must hold only the password", lines[at].Number)
	}
	return strings.TrimFunc(decoded, text.IsBlank), nil
}
