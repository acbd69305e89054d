package main

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"holdfast/cluster"
	"holdfast/cluster/health"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/backups/store"
	"holdfast/cmd/node/internal/certs"
	"holdfast/resp"
)

// describeHealth adds to a node's health reports what package cluster does not know. secure and schedule may be nil.
func (s *settings) describeHealth(node *cluster.Node, server *resp.Server, secure certs.Source, schedule *backups.Schedule) {
	shared := s.sharedSettings()
	node.Describe(func(r *health.Report) {
		r.Stopping = r.Stopping || server.Leaving()
		maps.Copy(r.Settings, shared)
		r.Secrets = map[string]string{"requirepass": fingerprint(node.Membership().ClusterID, s.Requirepass)}
		r.Announce = s.Announce
		if secure != nil {
			r.Certificates = append(r.Certificates, secure().Certificates...)
			r.CertificateUnfit = certificateUnfit(node, secure())
		}
		r.RefusedFiles = s.Refusals.All() // after secure, which looks at the files
		r.Ignored = slices.Concat(s.ignoredSettings(), s.ignoredRestore(node), server.IgnoredSettings())
		for _, refusal := range server.Refusals() {
			r.Refusals = append(r.Refusals, health.Refusal(refusal))
		}
		if schedule == nil {
			return
		}
		r.Backups = schedule.Health()
		if key := schedule.Key(); key != "" { // Settings tell whether there is one
			r.Secrets["backup-key-file"] = key
		}
	})
}

// certificateUnfit judges the certificate by the address that agents are told for this node.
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

// sharedSettings returns the flags whose difference shows only after a failover: the new leader writes other backups, or the
// next node turns a client away. No value may be a secret; the backups' location and endpoint take no credentials.
func (s *settings) sharedSettings() map[string]string {
	shared := map[string]string{
		"backup-to":    s.BackupTo,
		"restore-from": s.RestoreFrom,
		"cluster-mode": s.ClusterMode,
		"tls-cert":     given(s.TLSCert),
		"tls-ca":       given(s.TLSCA),
	}
	if s.RestoreFrom != "" {
		shared["restore-until"] = s.RestoreUntil
		shared["restore-sessions"] = s.RestoreSessions
	}
	if s.BackupTo != "" {
		shared["backup-every"] = s.BackupEvery.String()
		shared["backup-keep"] = strconv.Itoa(s.BackupKeep)
		shared["backup-log-every"] = s.BackupLogEvery.String()
		shared["backup-key-file"] = given(s.BackupKeyFile)
	}
	if store.IsS3(s.BackupTo) {
		shared["backup-s3-endpoint"] = s.BackupS3Endpoint
	}
	return shared
}

// given stands for a file, whose path may differ between hosts.
func given(file string) string {
	if file == "" {
		return ""
	}
	return "one"
}

// fingerprint lets the nodes compare a secret without sending it. It goes no further than the hashes of the users' passwords.
func fingerprint(clusterID, secret string) string {
	if secret == "" {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(clusterID+secret)))
}
