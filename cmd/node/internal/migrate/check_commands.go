package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/internal/infotext"
)

// ownProbe is the command with which a copy looks for a feature that Holdfast lacks, so the source has served it too.
const ownProbe = "spttl"

// inspectCommands lists the commands that the source has served since its start, and that the cluster does not know. They
// are no obstacle, because the source cannot say whether the application has sent them, or its provider's tools.
func (m *Migrator) inspectCommands(ctx context.Context) (f finding, err error) {
	stats, err := redis.String(m.atSource(ctx, "INFO", "commandstats"))
	if keycopy.IsDenied(err) {
		f.notes = []string{"The source refuses INFO commandstats, so it is unknown whether Holdfast has all commands that the application uses."}
		return f, nil
	}
	if err != nil {
		return f, err
	}
	served := servedCommands(stats)
	var lacking []string
	for _, name := range slices.Sorted(maps.Keys(served)) {
		rows, err := redis.Values(m.atCluster(ctx, "COMMAND", "INFO", name))
		if err != nil {
			return f, err
		}
		if len(rows) == 0 || rows[0] == nil {
			lacking = append(lacking, fmt.Sprintf("%s (calls: %s)", strings.ToUpper(strings.ReplaceAll(name, "|", " ")), served[name]))
		}
	}
	f.fine = "Holdfast has every command that the source has served"
	if lacking != nil {
		f.notes = []string{"The source has served commands that Holdfast lacks: " + strings.Join(lacking, ", ") +
			". An application that sends them gets errors as soon as it uses an agent."}
	}
	return f, nil
}

// servedCommands returns the number of calls of each command that INFO commandstats shows as called, by its name there.
func servedCommands(stats string) map[string]string {
	served := map[string]string{}
	for field, value := range infotext.Fields(stats) {
		name, isCommand := strings.CutPrefix(field, "cmdstat_")
		calls, _, _ := strings.Cut(strings.TrimPrefix(value, "calls="), ",")
		if isCommand && calls != "0" && name != ownProbe {
			served[name] = calls
		}
	}
	return served
}
