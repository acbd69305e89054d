package backups

import (
	"errors"
	"slices"
	"strings"
)

// Whoever can write to a destination can make up a plaintext backup with a login of their choice, but cannot encrypt one
// without the backup key or its recipient. So where a key is set, plaintext is refused at every place where no node would
// have written it:
//
//  1. under a name that ends in .age: see destination.decode;
//  2. as a backup that follows an encrypted one, unless the operator names it: see Restore.checkPlaintext;
//  3. as a segment that continues an encrypted backup: see State.replay.
//
// Any other plaintext backup may date from before the key was set, so it is restored with a warning.
var (
	errPlaintext = errors.New("it is not encrypted although its name ends in .age, so somebody may have replaced it; " +
		"if you have decrypted it yourself, remove that ending")
	errPlainSegment = errors.New("it is not encrypted although its backup is, so somebody else may have written it")
)

func hasEncryptedName(name string) bool { return strings.HasSuffix(name, encryptedSuffix) }

// checkPlaintext decides whether the scheduled backup with this name may be restored although it is not encrypted.
func (r *Restore) checkPlaintext(c *catalog, name string) (warnings []string, err error) {
	e, isScheduled := parseName(name)
	if r.destination.keyFile == "" || !isScheduled || e.encrypted() {
		return nil, nil
	}
	i := slices.IndexFunc(c.backups, func(other backupFile) bool { return other.encrypted() && other.number <= e.number })
	if i >= 0 && r.name == "" {
		return nil, finalf("%s is not encrypted although the earlier %s is, so somebody else may have written it; nothing was restored. "+
			"Remove it, or name the backup that you trust", r.destination.Address(name), c.backups[i].name)
	}
	return []string{name + " is not encrypted although backup-key-file is set: trust it only if the cluster had no key at that time"}, nil
}
