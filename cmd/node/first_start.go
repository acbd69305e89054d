package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/install"
)

// change is a new value for one of the nodes' settings.
type change struct{ name, value string }

// objectToFirstStart returns cluster.Config.Objection for a node with scheduled backups. Its error has the commands with
// which the operator decides.
func (s *settings) objectToFirstStart(schedule *backups.Schedule, log *slog.Logger) func(context.Context) error {
	var logged time.Time
	return func(ctx context.Context) error {
		obstacle := schedule.CheckFirstStart(ctx)
		if obstacle == nil {
			return nil
		}
		otherwise := "To start empty"
		if s.RestoreFrom != "" {
			otherwise = "To restore " + s.RestoreFrom + " as the settings say"
		}
		if obstacle.Unreadable != nil {
			if time.Since(logged) > time.Minute {
				logged = time.Now()
				log.Warn("backup-to cannot be read", "error", obstacle.Unreadable)
			}
			without := []change{{"backup-to", ""}}
			if s.namesLogInterval() {
				without = append(without, change{"backup-log-every", "0"})
			}
			return fmt.Errorf("%w. The log has the cause; repair it, and the nodes go on. To restore the backups then: %s. %s, and make no backups: %s",
				obstacle, s.commandFor(s.restoreOfNewest()), otherwise, s.commandFor(without))
		}
		fresh := backups.Successor(s.BackupTo, obstacle.Newest)
		return fmt.Errorf("%w. To restore the newest state: %s. %s, with a new destination for backups: %s",
			obstacle, s.commandFor(s.restoreOfNewest()), otherwise, s.commandFor([]change{{"backup-to", fresh}}))
	}
}

// restoreOfNewest returns the changes that make a new cluster restore all that backup-to has.
func (s *settings) restoreOfNewest() []change {
	changes := []change{{"restore-from", s.BackupTo}}
	if s.RestoreUntil != "" {
		changes = append(changes, change{"restore-until", ""})
	}
	if s.RestoreSessions != "yes" {
		changes = append(changes, change{"restore-sessions", "yes"})
	}
	return changes
}

// commandFor says how to change settings on all nodes, in the way in which this node was deployed.
func (s *settings) commandFor(changes []change) string {
	_, noManifest := os.Stat(filepath.Join(filepath.Dir(s.Config), install.NodeManifest))
	switch release := os.Getenv("HELM_RELEASE"); {
	case release != "":
		return helmCommand(release, os.Getenv("HELM_NAMESPACE"), changes)
	case s.PublishedIP != "":
		return composeCommand(changes)
	case s.Config != "" && noManifest == nil:
		return initCommand(changes)
	}
	var flags []string
	for _, c := range changes {
		flags = append(flags, flagvalue.ShellWord("--"+c.name+"="+c.value))
	}
	return "restart all nodes with `" + strings.Join(flags, " ") + "`"
}

// helmCommand also deletes the pods, because a rollout does not replace pods that are not ready.
func helmCommand(release, namespace string, changes []change) string {
	names := map[string]string{"restore-from": "restore.from", "restore-until": "restore.until", "backup-to": "backup.to", "backup-log-every": "backup.logEvery"}
	var values []string
	for _, c := range changes {
		switch c.name {
		case "restore-sessions":
			values = append(values, "--set restore.sessions=true")
		default:
			values = append(values, "--set-literal "+flagvalue.ShellWord(names[c.name]+"="+c.value))
		}
	}
	return fmt.Sprintf("run `helm upgrade %s scripts/chart --namespace %s --reuse-values %s && "+
		"kubectl delete pod --namespace %[2]s --selector app.kubernetes.io/name=holdfast,app.kubernetes.io/instance=%[1]s`",
		release, namespace, strings.Join(values, " "))
}

func composeCommand(changes []change) string {
	var lines []string
	for _, c := range changes {
		variable := "HOLDFAST_" + strings.ToUpper(strings.ReplaceAll(c.name, "-", "_"))
		lines = append(lines, fmt.Sprintf("echo %s >> .env", flagvalue.ShellWord(variable+"="+c.value)))
	}
	return "run `" + strings.Join(lines, " && ") + " && docker compose up -d`"
}

func initCommand(changes []change) string {
	command := "run `holdfast init --out DIR " + flagvalue.ShellWord("--"+changes[0].name+"="+changes[0].value) + "` and the steps that it prints"
	for _, c := range changes[1:] {
		if strings.HasPrefix(c.name, "restore-") {
			command = "delete " + c.name + " from each node's folder, " + command
		}
	}
	return command
}
