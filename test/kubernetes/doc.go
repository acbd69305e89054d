// Package kubernetes tests the Helm chart.
//
// The gate lints and renders it. With the build tag kubernetes (`make test-kubernetes`), the chart runs on a real
// one-node Kubernetes in private namespaces, which needs root and cgroup v1. That cluster has neither kube-proxy nor
// a network plugin that enforces policies.
package kubernetes
