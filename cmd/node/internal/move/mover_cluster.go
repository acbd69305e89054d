package move

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
)

const replyTimeout = 15 * time.Second // longer than a node waits for a leader

// atCluster runs a command that can be repeated, at the next node if one fails.
func (m *Mover) atCluster(ctx context.Context, name string, args ...any) (reply any, err error) {
	for since := time.Now(); ; sleep(ctx, retryInterval) {
		if m.cluster == nil {
			m.cluster, err = m.Cluster.Connect(ctx)
		}
		if m.cluster != nil {
			attempt, cancel := context.WithTimeout(ctx, replyTimeout)
			reply, err = redis.DoContext(m.cluster, attempt, name, args...)
			cancel()
			answer, isAnswer := err.(redis.Error)
			switch code, _, _ := strings.Cut(string(answer), " "); {
			case err == nil:
				return reply, nil
			case isAnswer && code != "CLUSTERDOWN" && code != "UNCERTAIN":
				return nil, refuse("cluster: %w", err)
			}
			m.cluster.Close()
			urls := m.Cluster.URLs
			m.cluster, m.Cluster.URLs = nil, append(urls[1:len(urls):len(urls)], urls[0])
		}
		if ctx.Err() != nil || time.Since(since) > patience {
			return nil, refuse("cluster: %w", err)
		}
	}
}

func (m *Mover) readRecord(ctx context.Context) error {
	return m.takeRecord(m.atCluster(ctx, "MIGRATION", "GET"))
}

func (m *Mover) takeRecord(reply any, err error) error {
	text, err := redis.String(reply, err)
	if err == nil {
		m.record, err = status.ParseMigration(text)
	}
	return err
}

var errChanged = errors.New("somebody else has changed the move")

// setRecord replaces the record unless its owner or phase has changed. Either way the mover then knows the present one.
func (m *Mover) setRecord(ctx context.Context, next status.Migration) error {
	if err := m.takeRecord(m.atCluster(ctx, "MIGRATION", "SET", m.record.Condition(), next.String())); err != nil {
		return err
	}
	if m.record.Condition() != next.Condition() {
		return errChanged
	}
	return nil
}

// flush removes the copy.
func (m *Mover) flush(ctx context.Context) error {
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

var databaseLine = regexp.MustCompile(`(?m)^db(\d+):keys=[1-9]`)

// databases returns those of the cluster that have keys.
func (m *Mover) databases(ctx context.Context) (dbs []int, err error) {
	if _, err := m.atCluster(ctx, "DBSIZE"); err != nil { // INFO alone would not wait for the node to catch up
		return nil, err
	}
	info, err := redis.String(m.atCluster(ctx, "INFO", "keyspace"))
	for _, match := range databaseLine.FindAllStringSubmatch(info, -1) {
		db, _ := strconv.Atoi(match[1])
		dbs = append(dbs, db)
	}
	return dbs, err
}

func (m *Mover) isEmpty(ctx context.Context) (bool, error) {
	dbs, err := m.databases(ctx)
	if err != nil {
		return false, err
	}
	libraries, err := redis.Values(m.atCluster(ctx, "FUNCTION", "LIST"))
	return len(dbs)+len(libraries) == 0, err
}

// checkPolicies refuses policies, which would end or prolong copies as the source does not.
func (m *Mover) checkPolicies(ctx context.Context) error {
	policies, err := redis.Values(m.atCluster(ctx, "POLICY", "LIST"))
	if len(policies) > 0 {
		return refuse("the cluster has key policies, which would apply to the copy: POLICY DEL them, and set them after the switch")
	}
	return err
}

// agent is one that is connected to a node.
type agent struct {
	name   string
	source string // "" if it takes no part
}

func (m *Mover) agents(ctx context.Context) (all []agent, err error) {
	lines, err := redis.String(m.atCluster(ctx, "MIGRATION", "AGENTS"))
	for line := range strings.Lines(lines) {
		source, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		all = append(all, agent{name, strings.TrimPrefix(source, "-")})
	}
	return all, err
}

func (m *Mover) checkAgents(ctx context.Context) error {
	agents, err := m.agents(ctx)
	var names []string
	for _, a := range agents {
		if a.source == "" {
			names = append(names, a.name)
		}
	}
	if names != nil {
		return outsiders{refuse("these agents lack --move-from, or are too old for it: %s", strings.Join(names, ", "))}
	}
	return err
}

// checkSources refuses to switch agents to the copy of a Redis that they may not be using.
func (m *Mover) checkSources(ctx context.Context) error {
	agents, err := m.agents(ctx)
	var names []string
	for _, a := range agents {
		if a.source != "" && a.source != m.record.Source {
			names = append(names, fmt.Sprintf("%s (%s)", a.name, a.source))
		}
	}
	if names != nil {
		return outsiders{refuse("these agents relay to another address than %s: %s. Pass --force only if it is the same Redis",
			m.record.Source, some(names))}
	}
	return err
}

// checkUnused refuses to forget a switch on which somebody may still depend.
func (m *Mover) checkUnused(ctx context.Context) error {
	empty, err := m.isEmpty(ctx)
	if err != nil {
		return err
	}
	agents, err := m.agents(ctx)
	if err == nil && (!empty || len(agents) > 0) {
		return refuse("the cluster has switched, so the source is out of date: go back with holdfast import redis --mirror. " +
			"Only a cluster without keys, functions and agents can forget the move")
	}
	return err
}
