apiVersion: v2
name: holdfast
description: A Raft-replicated key-value cluster that speaks the Redis protocol
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.29.0-0"
