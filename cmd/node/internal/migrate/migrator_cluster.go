package migrate

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/policylist"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

const replyTimeout = 15 * time.Second // timeout for a node's reply; longer than a node waits for a leader

// atCluster runs a command at the cluster, and retries it at the next node after a failure, for up to retryTimeout. The
// command must be safe to repeat.
func (m *Migrator) atCluster(ctx context.Context, name string, args ...any) (any, error) {
	for since := time.Now(); ; ctxtime.Sleep(ctx, retryInterval) {
		reply, err := m.atNode(ctx, name, args...)
		switch {
		case err == nil:
			return reply, nil
		case name == "MIGRATION" && strings.HasPrefix(err.Error(), "ERR unknown command"):
			return nil, refuse("%s is not a Holdfast node of 0.1.0 or later: are --from and --to swapped?", m.Cluster.URLs[0])
		case keycopy.IsDenied(err), ctx.Err() != nil, time.Since(since) > retryTimeout:
			return nil, refuse("cluster: %w", err)
		}
	}
}

// atNode runs a command once at the current node. If that node fails, the next call connects to another node.
func (m *Migrator) atNode(ctx context.Context, name string, args ...any) (reply any, err error) {
	if m.cluster == nil {
		m.cluster, err = m.Cluster.Connect(ctx)
		if err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	reply, err = redis.DoContext(m.cluster, ctx, name, args...)
	if err != nil && !keycopy.IsDenied(err) {
		m.cluster.Close()
		m.cluster = nil
		m.Cluster.URLs = slices.Concat(m.Cluster.URLs[1:], m.Cluster.URLs[:1])
	}
	return reply, err
}

func (m *Migrator) readRecord(ctx context.Context) error {
	return m.takeRecord(m.atCluster(ctx, "MIGRATION", "GET"))
}

func (m *Migrator) takeRecord(reply any, err error) error {
	text, err := redis.String(reply, err)
	if err == nil {
		m.record, err = status.ParseMigration(text)
	}
	return err
}

var errChanged = errors.New("somebody else has changed the migration")

// setRecord replaces the cluster's migration record with next by compare-and-set, and returns errChanged if somebody
// else has changed its owner or phase. In both cases m.record then holds the current record.
func (m *Migrator) setRecord(ctx context.Context, next status.Migration) error {
	if err := m.takeRecord(m.atCluster(ctx, "MIGRATION", "SET", m.record.Condition(), next.String())); err != nil {
		return err
	}
	if m.record.Condition() != next.Condition() {
		return errChanged
	}
	return nil
}

// flush deletes all keys and functions of the cluster, provided that this run still owns the migration.
func (m *Migrator) flush(ctx context.Context) error {
	c, err := m.Cluster.Connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, command := range [][]any{{"MIGRATION", "FENCE", m.record.Owner}, {"FLUSHALL"}, {"FUNCTION", "FLUSH"}} {
		if _, err := redis.DoContext(c, ctx, command[0].(string), command[1:]...); err != nil {
			return fmt.Errorf("cluster: %w", err)
		}
	}
	return nil
}

var databaseLine = regexp.MustCompile(`(?m)^db(\d+):keys=([1-9]\d*)`)

// databaseSizes returns the number of keys in each database that has any, from the reply to INFO.
func databaseSizes(info string) map[int]int64 {
	sizes := map[int]int64{}
	for _, match := range databaseLine.FindAllStringSubmatch(info, -1) {
		db, _ := strconv.Atoi(match[1])
		sizes[db], _ = strconv.ParseInt(match[2], 10, 64)
	}
	return sizes
}

// databases returns the number of keys in each of the cluster's databases that has any.
func (m *Migrator) databases(ctx context.Context) (map[int]int64, error) {
	if _, err := m.atCluster(ctx, "DBSIZE"); err != nil { // a read makes the node catch up, which INFO alone would not
		return nil, err
	}
	info, err := redis.String(m.atCluster(ctx, "INFO", "keyspace"))
	return databaseSizes(info), err
}

// contents returns the number of keys and of function libraries in the cluster.
func (m *Migrator) contents(ctx context.Context) (keys, libraries int64, err error) {
	sizes, err := m.databases(ctx)
	if err != nil {
		return 0, 0, err
	}
	for _, n := range sizes {
		keys += n
	}
	list, err := redis.Values(m.atCluster(ctx, "FUNCTION", "LIST"))
	return keys, int64(len(list)), err
}

func (m *Migrator) version(ctx context.Context) (fsm.Version, error) {
	info, err := redis.String(m.atCluster(ctx, "INFO", "raft"))
	return fsm.Version(infoNumber(info, "raft_cluster_version")), err
}

// policies returns the cluster's key policies by prefix, each as alternating kinds and values, as POLICY SET takes
// them.
func (m *Migrator) policies(ctx context.Context) (map[string][]string, error) {
	list, err := policylist.Parse(m.atCluster(ctx, "POLICY", "LIST"))
	byPrefix := map[string][]string{}
	for _, p := range list {
		byPrefix[p.Prefix] = append(byPrefix[p.Prefix], p.Kind, p.Value)
	}
	return byPrefix, err
}

// checkPolicies refuses a cluster that has key policies, because they would expire or extend the copied keys
// differently from the source.
func (m *Migrator) checkPolicies(ctx context.Context) error {
	policies, err := policylist.Parse(m.atCluster(ctx, "POLICY", "LIST"))
	if policylist.AffectKeys(policies) {
		return refuse("the cluster has key policies, which would apply to the copy: POLICY DEL them, and set them after the switch")
	}
	return err
}

// agent describes an agent that is connected to a node of the cluster.
type agent struct {
	name    string
	source  string // the agent's --migrate-from; "" if it takes no part in a migration
	process string // random id of the agent's process; "" for an entry that stands for all agents of one host that send no id
}

// clients returns the agents that are connected to the cluster, and descriptions of the clients that access keys
// directly, without an agent.
func (m *Migrator) clients(ctx context.Context) (agents []agent, direct []string, err error) {
	lines, err := redis.String(m.atCluster(ctx, "MIGRATION", "CLIENTS"))
	if keycopy.IsDenied(err) && keycopy.Code(err) != "NOPERM" { // a node of release 0.1.0 does not know MIGRATION CLIENTS
		lines, err = redis.String(m.atCluster(ctx, "MIGRATION", "AGENTS"))
	}
	for line := range strings.Lines(lines) {
		source, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		source, process, _ := strings.Cut(source, "#")
		if source == "direct" {
			direct = append(direct, name)
		} else {
			agents = append(agents, agent{name, strings.TrimPrefix(source, "-"), process})
		}
	}
	return agents, direct, err
}

var unreachablePeer = regexp.MustCompile(`(?m)^raft_peer\d+:id=([^,]+),reachable=0`)

// unreachableNodes returns the ids of the members whose connections Migrator.clients cannot list.
func (m *Migrator) unreachableNodes(ctx context.Context) (ids []string, err error) {
	info, err := redis.String(m.atCluster(ctx, "INFO", "raft"))
	for _, match := range unreachablePeer.FindAllStringSubmatch(info, -1) {
		ids = append(ids, match[1])
	}
	return ids, err
}

// checkAgents refuses agents that take no part in the migration. An unreachable node is no obstacle, because a failed node
// must not prevent a rollback, and a node that is cut off serves nobody.
func (m *Migrator) checkAgents(ctx context.Context) error {
	unreachable, err := m.unreachableNodes(ctx)
	if err != nil {
		return err
	}
	if unreachable != nil {
		m.say("The agents and clients of these unreachable nodes are not checked: %s.", some(unreachable))
	}
	agents, _, err := m.clients(ctx)
	var names []string
	for _, a := range agents {
		if a.source == "" {
			names = append(names, a.name)
		}
	}
	if names != nil {
		return overridable{refuse("these agents lack --migrate-from, or are too old for it: %s", some(names))}
	}
	return err
}

func (m *Migrator) checkDirectClients(ctx context.Context) error {
	_, direct, err := m.clients(ctx)
	if direct != nil {
		return overridable{refuse("these clients use the cluster without an agent, and would read a stale copy "+
			"and have their writes refused: %s", some(direct))}
	}
	return err
}

// checkSources returns a refusal if an agent's --migrate-from differs from this migration's source. That agent may use
// a different Redis, whose data the cluster's copy would lack.
func (m *Migrator) checkSources(ctx context.Context) error {
	agents, _, err := m.clients(ctx)
	var names []string
	for _, a := range agents {
		if a.source != "" && a.source != m.Source.String() {
			names = append(names, fmt.Sprintf("%s (%s)", a.name, a.source))
		}
	}
	if names != nil {
		return overridable{refuse("these agents relay to an address other than %s, which may be another Redis: %s",
			m.Source, some(names))}
	}
	return err
}
