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

// ParseSecrets returns the cluster secrets in the contents of a secret file: its words outside comments. It fails if a
// word is too short for a secret, or if a line could be either a secret or a comment.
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

// AcceptEachOther reports whether two nodes with the cluster secrets a and b can authenticate each other. A node
// presents its first secret, and accepts any of its secrets.
func AcceptEachOther(a, b []string) bool {
	return len(a) > 0 && len(b) > 0 && slices.Contains(a, b[0]) && slices.Contains(b, a[0])
}

// warnOfQuotes warns if a cluster secret in data begins with a quote, the usual reason why nodes report "a different
// secret". The quotes are not stripped, because all nodes of a cluster may have them.
func warnOfQuotes(log *slog.Logger, data []byte) {
	secrets, _ := ParseSecrets(data)
	if slices.ContainsFunc(secrets, func(secret string) bool { return strings.IndexAny(secret, `"'“„‘`) == 0 }) {
		log.Warn("the secret has quotes around it, which are part of it: a node without them has a different secret")
	}
}

func isShortSecret(word string) bool { return len(word) < peertls.MinSecret }

// fromSecrets builds the credentials for the connections between nodes from data, the text of a secret file or of
// --secret. former is the same setting as earlier releases read it; its secrets are added while those releases' parsing
// rules are in force (see Upgrade).
func (u Upgrade) fromSecrets(data, former []byte) (*peertls.Credentials, error) {
	secrets, err := ParseSecrets(data)
	for _, secret := range secrets {
		// Also accept each secret with a leading BOM, which an upgraded node may present until its file is saved
		// without one.
		secrets = append(secrets, "\ufeff"+secret)
	}
	if old := formerSecrets(former, data); len(u.differing) > 0 && len(old) > 0 {
		// The secrets that result from the parsing rules of earlier releases come first, because a node presents its
		// first secret, and nodes that are not upgraded accept only those.
		secrets = append(old, secrets...)
		err = nil // ignore a parse error, since the parsing rules of earlier releases have yielded secrets
	}
	if err != nil {
		return nil, err
	}
	return peertls.FromSecrets(strings.Join(secrets, "\n"))
}

// WithoutPath strips the path from a file system error. Use it for file flags into which an operator may mistakenly put
// the credential itself.
func WithoutPath(err error) error {
	if pathError, ok := errors.AsType[*fs.PathError](err); ok {
		return pathError.Err
	}
	return err
}

// MakeSecret writes a new cluster secret to file, unless the file exists. Several nodes may call it concurrently in a
// shared directory, and all of them then have the first writer's secret.
func MakeSecret(log *slog.Logger, file string) error {
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	unfinished, err := os.CreateTemp(filepath.Dir(file), ".secret-*") // CreateTemp makes the file readable only by its owner
	if err != nil {
		return err
	}
	defer os.Remove(unfinished.Name())
	_, err = fmt.Fprintln(unfinished, peertls.NewSecret())
	if err := errors.Join(err, unfinished.Sync(), unfinished.Close()); err != nil {
		return err
	}
	err = os.Link(unfinished.Name(), file) // unlike a rename, a link fails if another node has created the file meanwhile
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	log.Info("generated a cluster secret; copy the file of --secret-file to every node")
	return atomicfile.SyncDir(filepath.Dir(file))
}

// ParsePassword returns the password in the contents of a password file, without surrounding white space. If the file
// is not text, it returns the file's bytes as the password together with a *text.Error.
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
