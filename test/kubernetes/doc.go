// Package kubernetes tests the Helm chart: it lints and renders it, and runs it on a real one-node Kubernetes in private
// namespaces, which needs root and cgroup v1. That cluster has neither kube-proxy nor a network plugin that enforces policies.
package kubernetes
