package main

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"holdfast/cluster"
	"holdfast/cluster/health"
	"holdfast/cmd/node/internal/backups"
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
		if secure != nil {
			r.Certificates = append(r.Certificates, secure().Certificates...)
		}
		r.RefusedFiles = s.refusals.All() // after secure, which looks at the files
		if schedule != nil {
			last := schedule.Record()
			r.Backups = &health.Backups{Every: schedule.Every, Last: last.At, Error: last.Error}
		}
	})
}

// sharedSettings returns the flags whose difference shows only after a failover: the new leader writes other backups, or the
// next node turns a client away. No value may be a secret; the backups' location and endpoint take no credentials.
func (s *settings) sharedSettings() map[string]string {
	shared := map[string]string{"backup-to": s.BackupTo, "tls-cert": given(s.TLSCert), "tls-ca": given(s.TLSCA)}
	if s.BackupTo != "" {
		shared["backup-every"] = s.BackupEvery.String()
		shared["backup-keep"] = strconv.Itoa(s.BackupKeep)
		shared["backup-key-file"] = given(s.BackupKeyFile)
	}
	if strings.HasPrefix(s.BackupTo, "s3://") {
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
