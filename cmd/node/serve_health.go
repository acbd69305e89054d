package main

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/health"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/backups/store"
	"holdfast/cmd/node/internal/certs"
	"holdfast/resp"
)

// silentAgentsFile, in the data directory, lets a node list the silent agents after a restart.
const silentAgentsFile = "silent-agents.json"

// describeHealth registers a callback that adds to the node's health reports what package cluster does not know, such
// as flags, the TLS certificates of the client ports, and backups. secure and schedule may be nil.
func (s *settings) describeHealth(node *cluster.Node, server *resp.Server, secure certs.Source, schedule *backups.Schedule) {
	server.RememberAgents(filepath.Join(s.Dir, silentAgentsFile))
	shared := s.sharedSettings()
	node.Describe(func(r *health.Report) {
		r.Stopping = r.Stopping || server.Leaving()
		maps.Copy(r.Settings, shared)
		r.Release, r.Announce = version, s.Announce
		if cluster := node.Membership(); !cluster.Loading && !cluster.Replaying && !cluster.LeftBehind { // else the users may be outdated
			r.ACL = health.ACLReview(server.ReviewUsers())
		}
		r.Load = recentLoad(server)
		if secure != nil {
			r.Certificates = append(r.Certificates, secure().Certificates...)
			r.CertificateUnfit = certificateUnfit(node, secure())
		}
		// Read the reload errors only after calling the function secure, because that call reloads changed certificate
		// files.
		r.RefusedFiles = s.ReloadErrors.All()
		r.Ignored = slices.Concat(s.ignoredSettings(), s.ignoredRestore(node), server.IgnoredSettings())
		for _, refusal := range server.Refusals() {
			r.Refusals = append(r.Refusals, health.Refusal(refusal))
		}
		r.ThrottlesHandshakes = time.Since(server.Handshakes().LastThrottled) < health.ThrottlingTime
		r.RefusedClients = server.RefusedClients()
		r.CannotAccept, r.Paused = server.CannotAccept(), server.IsPausedLong()
		r.Agents = summarizeAgents(server.Agents())
		if schedule == nil {
			return
		}
		r.Backups = schedule.Health()
		if key := schedule.Key(); key != "" {
			// Report only the fingerprint of an existing backup key, since the report's Settings already show whether
			// the node has one.
			r.Secrets = map[string]string{"backup-key-file": key}
		}
	})
}

// recentLoad returns the load of the last seconds, with the ACL users that cause the most.
func recentLoad(server *resp.Server) health.Load {
	const maxUsers = 5
	users, period := server.RecentLoadByUser()
	load := health.Load{ByUser: map[string]float64{}}
	for _, u := range users {
		processors := float64(u.Cost()) / float64(max(period, time.Second))
		load.Total += processors
		if len(load.ByUser) < maxUsers {
			load.ByUser[u.User] = processors
		}
	}
	return load
}

// certificateUnfit returns why clients would refuse this node's TLS certificate at the address that is announced to
// agents, or "" if they would accept it.
func certificateUnfit(node *cluster.Node, configs certs.Configs) string {
	for _, m := range node.Membership().Members {
		if !m.Self {
			continue
		}
		host, _, _ := net.SplitHostPort(cmp.Or(m.ClientTLS, m.Client))
		if err := configs.CheckServer(host); err != nil {
			return fmt.Sprintf("for %s (%v)", host, err)
		}
	}
	return ""
}

// sharedSettings returns, by name, the flags that should be equal on all nodes, for the health check to compare. A
// difference would otherwise show only after a failover, when the new leader writes different backups or the next node
// refuses a client. No value may be a secret; the backup location and endpoint cannot contain credentials.
func (s *settings) sharedSettings() map[string]string {
	shared := map[string]string{
		"backup-to":    s.BackupTo,
		"restore-from": s.RestoreFrom,
		"cluster-mode": s.ClusterMode,
		"tls-cert":     presenceOf(s.TLSCert),
		"tls-ca":       presenceOf(s.TLSCA),
	}
	if s.RestoreFrom != "" {
		shared["restore-until"] = s.RestoreUntil
		shared["restore-sessions"] = s.RestoreSessions
	}
	if s.BackupTo != "" {
		shared["backup-every"] = s.BackupEvery.String()
		shared["backup-keep"] = strconv.Itoa(s.BackupKeep)
		shared["backup-log-every"] = s.BackupLogEvery.String()
		shared["backup-key-file"] = presenceOf(s.KeyFile())
	}
	if store.IsS3(s.BackupTo) {
		shared["backup-s3-endpoint"] = s.BackupS3Endpoint
	}
	return shared
}

// presenceOf returns "one" if a file flag is set, and "" if not. Nodes compare this result instead of the path, which
// may differ between hosts.
func presenceOf(file string) string {
	if file == "" {
		return ""
	}
	return "one"
}
