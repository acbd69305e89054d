// Package clients tests current client libraries in Cluster mode, in Sentinel mode and with client-side caching, at the nodes and
// through an agent. Their configurations are in test/internal/clients/modes.
package clients
