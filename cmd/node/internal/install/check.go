package install

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/cmd/node/internal/precheck"
)

// stagingDir holds a temporary copy of the files that are about to be installed, for "holdfast check". Only root may
// enter it, because an agent on this host runs as the same user as the node and must not read the node's secrets. The
// check, which runs as that user, reaches the files through an inherited descriptor of a subdirectory.
const stagingDir = etc + "/.staging"

// check runs "holdfast check" on a staged copy of /etc/holdfast as it will be after the installation. The check needs
// its own process, because it switches to the service's user.
func (i installation) check(files fileSet, result settings) error {
	var toStaged, toSource []string
	for _, f := range files {
		if err := f.refuseHarmful(result.values["announce"]); err != nil {
			return err
		}
		staged := filepath.Join(precheck.StagedSettings, f.name)
		toSource = append(toSource, staged, files.source(f.name))
		if !f.isEdited {
			toStaged = append(toStaged, onHost(f.name), staged)
		}
	}
	os.RemoveAll(stagingDir) // remove what an interrupted run has left
	defer os.RemoveAll(stagingDir)
	redirect := strings.NewReplacer(toStaged...)
	dir, err := stage(files, redirect)
	if err != nil {
		return err
	}
	defer dir.Close()

	check := exec.Command("/proc/self/exe", "check", "--config", filepath.Join(precheck.StagedSettings, i.settingsFile))
	check.ExtraFiles = []*os.File{dir}
	for name, value := range result.variables {
		check.Env = append(check.Environ(), name+"="+redirect.Replace(value))
	}
	if i.hasAccountsFlag() { // the check does not see the unit's arguments
		check.Env = append(check.Environ(), accountsVariable+"="+result.values[cli.LocalUsers])
	}
	said, err := check.CombinedOutput()
	verdict := strings.NewReplacer(append(toSource, precheck.StagedSettings, etc, "holdfast: the ", "the ", "holdfast: local-users", "local-users")...).Replace(string(said))
	if err != nil {
		return errors.New(cmp.Or(strings.TrimSpace(verdict), err.Error()))
	}
	fmt.Print(verdict)
	return nil
}

// refuseHarmful returns an error for a new file that would let the service start but do harm. One case is a certificate
// that clients would refuse at announce, the node's announced address, although they accept the installed certificate.
// The other is an env file with a line that systemd would ignore.
func (f file) refuseHarmful(announce string) error {
	switch {
	case !f.changes():
	case f.name == "node.crt":
		if err := checkCertificate(f.path, announce); err != nil && checkCertificate(onHost(f.name), announce) == nil {
			return fmt.Errorf("clients accept the present certificate, but would refuse %s: %w", f.path, err)
		}
	case filepath.Ext(f.name) == ".env":
		_, ignored, err := precheck.ParseEnvFile(f.offered)
		if err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
		if len(ignored) > 0 {
			return fmt.Errorf("%s: systemd would ignore line %d, and may log it: write NAME=VALUE, without export or a BOM", f.path, ignored[0])
		}
	}
	return nil
}

// checkCertificate verifies the certificate file at path for the host of address, as a client that trusts its CA would.
func checkCertificate(path, address string) error {
	chain, err := pemfile.Bundle(path)
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(address)
	_, err = chain[0].Verify(x509.VerifyOptions{DNSName: host, Roots: pemfile.PoolOf(chain[:1])})
	return err
}

// stage builds a directory that looks like /etc/holdfast after the installation, and returns it opened. redirect
// rewrites the paths in the settings files to point at the staged copies.
func stage(files fileSet, redirect *strings.Replacer) (*os.File, error) {
	dir := filepath.Join(stagingDir, "files")
	if err := cmp.Or(os.Mkdir(stagingDir, 0o700), os.Mkdir(dir, 0o755)); err != nil {
		return nil, err
	}
	for _, f := range files {
		data := f.offered
		if f.isEdited || f.isDeferred {
			data = f.present
		}
		if isSettings(f.name) {
			data = []byte(redirect.Replace(string(asUTF8(data))))
		}
		if err := os.WriteFile(filepath.Join(dir, f.name), data, 0o644); err != nil {
			return nil, err
		}
	}
	others, _ := filepath.Glob(etc + "/*")
	for _, path := range others {
		os.Symlink(path, filepath.Join(dir, filepath.Base(path))) // fails harmlessly if a staged file of that name exists
	}
	return os.Open(dir)
}
