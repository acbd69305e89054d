package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/resp/text"
)

// missingSetting is a setting that release 0.6.0 did without, and on which the operator has yet to decide. The packages
// refuse an upgrade for the same reasons, with the same commands: see scripts/packaging/upgrade-guard.sh, which
// TestGuardAgreesWithCheck compares with this file.
type missingSetting struct {
	explanation string
	commands    []string // shell commands that add the setting, each of which depends on the one before
	remark      string   // what follows the commands, if anything
}

func (m missingSetting) String() string {
	text := m.explanation + "\n\n"
	if len(m.commands) > 0 {
		text += "    " + strings.Join(m.commands, " &&\n    ") + "\n\n"
	}
	if m.remark != "" {
		text += m.remark + "\n\n"
	}
	return text
}

// missingSettings returns the settings that the node or agent in p lacks.
func (r *startCheck) missingSettings(p parsed) (missing []missingSetting) {
	if r.lacksLocalUsers(p) {
		missing = append(missing, r.missingAccounts(p))
	}
	if p.Serve.lacksBackupKey() {
		missing = append(missing, r.missingBackupKey(p))
	}
	return missing
}

func (r *startCheck) lacksLocalUsers(p parsed) bool {
	accounts, err := localUsersOf(p.localUsers())
	return err == nil && len(accounts) == 0 && r.needsLocalUsers(p)
}

var aclRuleNopass = regexp.MustCompile(`(?im)^[^#\n]*\snopass(\s|$)`)

// needsLocalUsers reports whether programs on this host may have relied on getting in without a password. It cannot see a
// password that was set by a command.
func (r *startCheck) needsLocalUsers(p parsed) bool {
	values := p.readings.Values()
	if p.isAgent {
		hasOnlyGuardedSocket := p.Agent.Listen == cli.NoAddress && values["unix-socket-group"]+values["unix-socket-mode"] != ""
		return p.Agent.ProtectedMode != "no" && !hasOnlyGuardedSocket
	}
	isNew := r.start == nil && !cli.HoldsNode(p.Serve.Dir)
	users, _ := text.ReadFile(p.Serve.ACLFile) // most nodes have no such file
	rules, _ := text.Decode(users)
	return p.Serve.ProtectedMode != "no" && !isNew && (p.Serve.Requirepass == "" || aclRuleNopass.MatchString(rules))
}

func (r *startCheck) missingAccounts(p parsed) missingSetting {
	who, listen := "node", p.Serve.Listen
	if p.isAgent {
		who, listen = "agent", p.Agent.Listen
	}
	_, port, _ := cli.SplitPort("listen", listen) // without a port, nobody is connected
	accounts := cmp.Or(strings.Join(precheck.LikelyClients(port), ","), "ACCOUNT")
	m := missingSetting{explanation: "local-users is not set, so without a password the " + who + " would admit only root and its own account. Name all other\n" +
		"accounts that use it, even rarely: applications, cron jobs, monitoring, and the uids of containers. " + accounts + "\n" +
		"is only a guess. Separate several with commas, and write @GROUP for a group, or none for nobody."}
	m.commands, m.remark = r.commandsToAdd(p.readings.PlaceOf(cli.LocalUsers).InEnvFile(r.envFile), accounts)
	return m
}

func (r *startCheck) missingBackupKey(p parsed) missingSetting {
	key := filepath.Join(filepath.Dir(r.file), "backup.key")
	place := p.readings.PlaceOf("backup-key-file").InEnvFile(r.envFile)
	m := missingSetting{explanation: "backup-to needs backup-key-file. Use " + key + " if it is THE SAME key as on the other nodes."}
	switch _, err := os.Stat(key); {
	case err != nil:
		m.explanation = "backup-to needs backup-key-file, and all nodes need THE SAME key. If another node has one already, copy it\n" +
			"to " + key + " and repeat this. Otherwise write one:"
		m.commands = []string{r.sudo() + flagvalue.ShellWord(os.Args[0]) + " backups keygen " + flagvalue.ShellWord(key)}
	case r.service.IsPackaged():
		m.commands = []string{"sudo chown root:" + precheck.PackagedUser + " " + key, "sudo chmod 640 " + key}
	}
	add, byHand := r.commandsToAdd(place, key)
	m.commands = append(m.commands, add...)
	m.remark = strings.TrimSpace(byHand + "\nFor backups in plaintext instead, " + place.HowToAdd(backups.NoKey) + ".")
	return m
}

// commandsToAdd returns the shell commands that add a value to a setting, or else a sentence that says how to do it by hand.
func (r *startCheck) commandsToAdd(place cli.Place, value string) (commands []string, byHand string) {
	line, file := place.Line(value)
	present, _ := os.ReadFile(file)
	isUTF16 := bytes.Contains(present, []byte{0})
	switch {
	case place.HasLine():
		return nil, "Remove the setting's empty line, and " + place.HowToAdd(value) + "."
	case file == "", isUTF16, strings.ContainsAny(line, `'%\`):
		return nil, "By hand, " + place.HowToAdd(value) + "."
	}
	// The first line end completes a last line that lacks one.
	commands = []string{fmt.Sprintf(`printf '\n%s\n' | %stee -a %s`, line, r.sudo(), flagvalue.ShellWord(file))}
	if strings.HasSuffix(file, cli.LocalSuffix) {
		commands = append(commands, r.sudo()+"chmod a+r "+flagvalue.ShellWord(file)) // whatever the umask
	}
	return commands, ""
}

// sudo returns what must precede a command that changes the service's files.
func (r *startCheck) sudo() string {
	if r.service.IsPackaged() || os.Getenv("SUDO_USER") != "" {
		return "sudo "
	}
	return ""
}
