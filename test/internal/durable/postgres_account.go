package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"holdfast/test/kit/harness"
)

// account runs PostgreSQL's programs in a directory. They refuse to run as root, so root has the user nobody run them.
type account struct {
	dir        string
	bin        string
	password   string              // of the database's user
	credential *syscall.Credential // nil for this process's user
}

// newAccount creates dir with the file passwordFile. For root, it also lets other users pass through the parent of dir.
func newAccount(dir, bin, password string) (*account, error) {
	a := &account{dir: dir, bin: bin, password: password}
	file := filepath.Join(dir, passwordFile)
	err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(file, []byte(password), 0o600))
	if err != nil || os.Geteuid() != 0 {
		return a, err
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return nil, fmt.Errorf("PostgreSQL does not run as root: %w", err)
	}
	uid, _ := strconv.Atoi(nobody.Uid)
	gid, _ := strconv.Atoi(nobody.Gid)
	a.credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return a, errors.Join(os.Chown(file, uid, gid), os.Chown(dir, uid, gid), os.Chmod(filepath.Dir(dir), 0o711))
}

const passwordFile = "password"

// command returns a program that ends with this process. It gets none of the environment, whose variables could name
// another server.
func (a *account) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(a.bin, program), args...)
	cmd.Dir = a.dir
	cmd.Env = []string{"LC_ALL=C", "TZ=GMT", "PGPASSWORD=" + a.password}
	cmd.SysProcAttr = harness.EndWith(syscall.SIGQUIT) // unlike SIGKILL, it lets a server end its children
	cmd.SysProcAttr.Credential = a.credential
	return cmd
}

// run runs a program to its end.
func (a *account) run(program string, args ...string) error {
	out, err := a.command(program, args...).CombinedOutput()
	if errors.Is(err, fs.ErrPermission) && a.credential != nil {
		return fmt.Errorf("the user nobody, who runs PostgreSQL for root, cannot reach %s: %w", a.dir, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return nil
}
