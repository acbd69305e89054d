package precheck

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
)

// webAccount runs the web servers and PHP on Debian and Ubuntu.
const webAccount = "www-data"

// LikelyClients returns the accounts that probably use a TCP port of this host: webAccount if it exists, and then those
// that are connected now, without root and the packaged services' user. It is only a suggestion, because a program may
// connect rarely.
func LikelyClients(port int) (accounts []string) {
	const remote, state, uid = 2, 3, 7 // column indexes in /proc/net/tcp: see proc_net(5)
	const established = "01"
	loopback := []string{fmt.Sprintf("0100007F:%04X", port), fmt.Sprintf("00000000000000000000000001000000:%04X", port)}
	for _, file := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(file)
		for line := range strings.Lines(string(table)) {
			row := strings.Fields(line)
			if len(row) <= uid || row[state] != established {
				continue
			}
			if strings.HasSuffix(row[remote], loopback[0]) || row[remote] == loopback[1] {
				accounts = append(accounts, row[uid])
			}
		}
	}
	slices.Sort(accounts)
	accounts = slices.Compact(accounts)
	for i, id := range accounts {
		accounts[i] = cmp.Or(plainName(id), id)
	}
	accounts = slices.DeleteFunc(accounts, func(name string) bool { return name == "root" || name == PackagedUser || name == webAccount })
	if LookupUser(webAccount) != nil {
		return slices.Insert(accounts, 0, webAccount)
	}
	return accounts
}

// plainName returns the name of a uid, or "" if it has none that can stand in a setting without quotes.
func plainName(id string) string {
	account := LookupUser(id)
	if account == nil || strings.ContainsAny(account.Username, ` \'"%,`) {
		return ""
	}
	return account.Username
}
