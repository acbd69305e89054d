package cli

import (
	"slices"
	"strings"

	"holdfast/resp"
)

// counterparts maps redis.conf directives to advice on what replaces them in Holdfast. A key may list several
// directives, separated by spaces.
var counterparts = map[string]string{
	"port bind":                    "use listen HOST:PORT",
	"tls-port":                     "use tls-listen HOST:PORT",
	"tls-cert-file":                "use tls-cert",
	"tls-key-file":                 "use tls-key",
	"tls-ca-cert-file":             "use tls-ca",
	"aclfile":                      "use acl-file",
	"user":                         "move the line to the file of acl-file",
	"rename-command":               "deny the command with ACL rules, in the file of acl-file",
	"maxclients":                   "use max-clients",
	"timeout":                      "use idle-timeout",
	"tcp-keepalive":                "use keep-alive",
	"loglevel":                     "use log-level",
	"proto-max-bulk-len":           "use max-bulk-bytes",
	"client-query-buffer-limit":    "use query-buffer-bytes",
	"client-output-buffer-limit":   "use pubsub-hard-bytes, pubsub-soft-bytes and pubsub-soft-time; for other clients, output-timeout",
	"cluster-port":                 "use bus HOST:PORT",
	"unixsocket":                   "use --unix-socket of an agent",
	"unixsocketperm":               "use --unix-socket-mode of an agent",
	"logfile syslog-enabled":       "remove it: the log goes to stderr",
	"daemonize pidfile supervised": "remove it: a node runs in the foreground",
	"cluster-enabled":              "use join, with the addresses of all nodes, and cluster-mode emulated for clients in Cluster mode",
	"include":                      "copy that file's lines into this one",
	"loadmodule":                   "remove it: modules are not supported",
	"sentinel":                     "use sentinel-names with the master's name: the nodes elect their leader, and answer Sentinel clients themselves",

	"replicaof slaveof": "use join, with the addresses of all nodes",
	"masterauth masteruser tls-replication tls-cluster": "use secret-file, which authenticates and encrypts replication",
	"dbfilename appendfilename appenddirname":           "remove it; holdfast import rdb loads existing data",
	"replica-announce-ip replica-announce-port":         "use announce HOST:PORT",
	"cluster-announce-ip cluster-announce-port":         "use announce HOST:PORT",
	"tls-key-file-pass tls-client-key-file-pass":        "remove the key's passphrase with openssl pkey",
}

// redisCounterpart returns advice on what to use instead of the redis.conf directive name, or "" if name is not a known
// Redis directive.
func redisCounterpart(name string) string {
	for names, advice := range counterparts {
		if slices.Contains(strings.Fields(names), name) {
			return advice
		}
	}
	return resp.ParameterAdvice(name)
}
