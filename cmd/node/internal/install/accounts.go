package install

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/cli"
	"holdfast/internal/localusers"
	"holdfast/resp/text"
)

// ErrNoAccounts is the verdict of "holdfast check" on staged settings with which an agent would refuse every application.
var ErrNoAccounts = errors.New(`the agent would refuse your application, so name its account, as in "install.sh www-data". ` +
	`Several accounts, numbers and @GROUP work too, and so does none. ` +
	`A folder from before release 0.7.0 needs "holdfast install FOLDER www-data"`)

const accountsVariable = "HOLDFAST_LOCAL_USERS"

// accountsFile returns the agent's local file with the accounts that the operator has named. They replace those of an earlier
// installation. The file is the host's and not the folder's, so an installation without accounts leaves it alone.
func (i installation) accountsFile(result settings) (f file, err error) {
	switch {
	case i.isNode():
		return f, errors.New("a node needs no accounts, because its clients log in; name them when you install an application's folder")
	case i.step != complete:
		return f, errors.New("a step takes no accounts")
	case result.variables[accountsVariable] != "" || i.hasAccountsFlag():
		return f, fmt.Errorf("%s or the unit sets local-users, which would override these accounts; change it there, or remove it", onHost(i.envFile))
	}
	f.name = i.settingsFile + cli.LocalSuffix
	f.path = onHost(f.name)
	f.offered = fmt.Appendf(nil, "# The accounts that may use the agent. The arguments of install.sh replace this file.\n%s %s\n", cli.LocalUsers, i.accounts)
	f.record, _ = os.ReadFile(filepath.Join(recordDir, f.name)) // there is none at the first installation
	f.present, err = text.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return f, err
}

func (i installation) hasAccountsFlag() bool {
	return slices.ContainsFunc(i.unit.Arguments(nil), func(word string) bool {
		name, _, _ := strings.Cut(word, "=")
		return name == "--"+cli.LocalUsers
	})
}

// printAccounts says whom the installed settings admit, so that an account that the arguments have dropped is noticed.
func (i installation) printAccounts() {
	accounts, _ := localusers.Parse(i.settings(i.unit, onHost).values[cli.LocalUsers]) // the check has validated them
	if len(accounts) > 0 && !i.isNode() {
		fmt.Printf("The agent admits these accounts besides root and its own: %s.\n", accounts)
	}
}
