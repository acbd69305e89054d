package setup

import (
	"bytes"
	"crypto/x509"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/resp/text"
)

// review warns if the nodes would refuse each other's secrets, if clients would refuse a node's certificate, or if the
// setting restore-from is set without backup-to. It reads the folders generated for the hosts, which
// the operator may have edited, rather than the originals in private/.
func (d *deployment) review(now time.Time) {
	first, _ := text.ReadFile(filepath.Join(d.Out, d.Contact().ID(), secretFile))
	for _, h := range d.Hosts {
		d.reviewCertificate(h, now)
		secrets, _ := text.ReadFile(filepath.Join(d.Out, h.ID(), secretFile))
		if h != d.Contact() && !acceptEachOther(first, secrets) {
			d.warn("%s and %s would refuse each other, because their folders' %s differ", d.Contact().ID(), h.ID(), secretFile)
		}
	}
	d.reviewApplications()
	d.reviewOriginals()
	if d.LockOut != nil {
		d.reviewLockOut()
	}
	if from := d.Backups["restore-from"]; from != "" && d.Backups["backup-to"] == "" {
		d.warn("restore-from names %s, and no new backups are made, so losing all disks would restore old data; "+
			"once the restore is done, give --restore-from ''", from)
	}
}

// reviewOriginals warns of files in private/ that the running cluster does not use, but that would fail a restore on new
// hosts.
func (d *deployment) reviewOriginals() {
	v := d.vault
	if _, _, err := readPair(v.path(caCertFile), v.path(caKeyFile)); err != nil && v.has(caKeyFile) {
		d.warn("%s is not the key of the first CA in %s, so new hosts need --ca-key, even in a restore; "+
			"replace that file with the right key, or delete it and keep the key elsewhere", v.path(caKeyFile), caCertFile)
	}
	original, _ := readText(v.path(backupKeyFile))
	for _, h := range d.Hosts {
		copied, _ := readText(filepath.Join(d.Out, h.ID(), backupKeyFile))
		if slices.ContainsFunc(ageKey.FindAll(copied, -1), func(key []byte) bool { return !bytes.Contains(original, key) }) {
			d.warn("%s lacks a key that a node's folder has, so new hosts could not restore its backups; add it there", v.path(backupKeyFile))
		}
	}
}

var ageKey = regexp.MustCompile(`AGE-SECRET-KEY-\S+`)

// warnOfEdit is called with the path of a generated file that the operator has edited. It warns if the file is in a
// node's folder and this run adds a node, whose folder probably needs the same edit.
func (d *deployment) warnOfEdit(name string) {
	folder := filepath.Dir(name)
	isOfNode := folder != "." && !slices.Contains(fixedFolders, folder) && !slices.Contains(d.Applications, folder)
	if isOfNode && len(d.Added()) > 0 {
		d.warn("you have edited %s, and a new node's folder lacks that edit; repeat it there before you install", d.Path(name))
	}
}

// acceptEachOther reports whether two nodes whose secret files have these contents can authenticate each other.
func acceptEachOther(fileA, fileB []byte) bool {
	a, _ := cli.ParseSecrets(fileA)
	b, _ := cli.ParseSecrets(fileB)
	return cli.AcceptEachOther(a, b)
}

func (d *deployment) reviewCertificate(h host, now time.Time) {
	file := filepath.Join(d.Out, h.ID(), nodeCertFile)
	leaf, _, err := readPair(file, filepath.Join(d.Out, h.ID(), nodeKeyFile))
	if err != nil {
		d.warn("%s would not start: %v", h.ID(), err)
		return
	}
	if d.Expiry.IsZero() || leaf.NotAfter.Before(d.Expiry) {
		d.Expiry = leaf.NotAfter
	}
	if leaf.NotAfter.Before(now.Add(renewWithin)) {
		d.warn("%s expires at %s, and you must replace it yourself", file, leaf.NotAfter.Format(time.RFC3339))
	}
	chain, _ := pemfile.Pool(file) // the error is ignored, because readPair has just read this file
	for _, client := range append(d.applications(), operatorFolder, monitoringFolder) {
		caFile := filepath.Join(d.Out, client, caCertFile)
		trusted, _ := pemfile.Bundle(caFile) // a damaged file yields no CAs, so the verification below fails
		_, err := leaf.Verify(x509.VerifyOptions{DNSName: h.Name, Roots: pemfile.PoolOf(trusted), Intermediates: chain, CurrentTime: now})
		if err != nil {
			d.warn("a client with %s would refuse %s: %v", caFile, file, err)
			return
		}
	}
}

// reviewAuthorities warns of CA certificates that agents accept, but that clients built on OpenSSL refuse.
func (r *report) reviewAuthorities(trusted []*x509.Certificate) {
	for _, ca := range trusted {
		if ca.KeyUsage == 0 {
			r.warn("the CA %q has no key usage, so strict clients such as Python 3.13 refuse the nodes; agents do not", ca.Subject.CommonName)
		}
		isIssuer := func(other *x509.Certificate) bool { return slices.Equal(ca.RawIssuer, other.RawSubject) }
		if !slices.ContainsFunc(trusted, isIssuer) {
			r.warn("clients with OpenSSL refuse the CA %q without its chain up to the root; append that to %s/%s, and run this again",
				ca.Subject.CommonName, vaultFolder, caCertFile)
		}
	}
}
