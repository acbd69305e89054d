package install

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/cli"
)

// step is a partial installation of a folder in which "holdfast init --lock-out" has replaced the cluster's secret and
// the CA. Hosts with only the old ones and hosts with only the new ones would refuse each other, so all hosts take each
// step before any takes the next:
//
//	           a node's secrets   its certificate   an agent's CAs
//	acceptNew  old, new           old               old, new
//	presentNew new, old           new               new
//	complete   new                new               new
//
// A step derives its files from those on the host, so it changes nothing when it is repeated, even after a later step.
// Only the complete installation has the new passwords, which an agent would otherwise send to whoever has an old
// certificate.
type step int

const (
	complete step = iota
	acceptNew
	presentNew
)

// contents returns what a file has after the step, or nil if the step does not concern it.
func (s step) contents(f file) []byte {
	switch {
	case s == complete:
		return f.offered
	case f.name == "cluster.secret" && s == acceptNew:
		return joinSecrets(f.present, f.offered, f.present)
	case f.name == "cluster.secret":
		return joinSecrets(f.offered, f.present, f.present)
	case f.name == "ca.crt" && s == acceptNew && bytes.Contains(f.present, f.offered):
		return f.present
	case f.name == "ca.crt" && s == acceptNew:
		return slices.Concat(asUTF8(f.present), []byte("\n"), asUTF8(f.offered))
	case s == presentNew && slices.Contains([]string{"ca.crt", "node.crt", "node.key"}, f.name):
		return f.offered
	}
	return nil
}

// joinSecrets returns a secret file with the secrets of first, and then the other ones of second. It returns the file
// present if that has exactly these secrets.
func joinSecrets(first, second, present []byte) []byte {
	secrets, _ := cli.ParseSecrets(first) // the errors are ignored: a running node uses nothing of an invalid file either
	others, _ := cli.ParseSecrets(second)
	for _, secret := range others {
		if !slices.Contains(secrets, secret) {
			secrets = append(secrets, secret)
		}
	}
	if before, _ := cli.ParseSecrets(present); slices.Equal(before, secrets) {
		return present
	}
	return []byte(strings.Join(secrets, "\n") + "\n")
}

// of returns the files as the step installs them.
func (s step) of(files fileSet) (own fileSet) {
	for _, f := range files {
		f.offered = s.contents(f)
		f.isDeferred = f.offered == nil && s != complete
		if !f.isDeferred || f.present != nil {
			own = append(own, f)
		}
	}
	return own
}

// refuseSkipping returns an error if the host has not taken the steps before s.
func (s step) refuseSkipping(files fileSet, folder string) error {
	for _, earlier := range []step{acceptNew, presentNew} {
		if earlier == s {
			break
		}
		if len(earlier.of(files).changed()) > 0 {
			return fmt.Errorf("this folder locks out a host, so installing it at once would cut this host off from the others. "+
				"Follow the steps that init has printed; this host lacks \"holdfast install --step %d %s\"", earlier, filepath.Base(folder))
		}
	}
	return nil
}

// errUnmerged ends an installation that has kept a file with credentials which the folder replaces.
var errUnmerged = errors.New("a file that was edited on this host still has replaced credentials; merge it as the warning says before you go on")

// keepsCredentials reports whether a file other than settings lacks the folder's changes because it was edited on the
// host.
func (files fileSet) keepsCredentials() bool {
	return slices.ContainsFunc(files, func(f file) bool {
		return f.isEdited && !f.isDeferred && !isSettings(f.name) && exists(onHost(f.name)+".new")
	})
}
