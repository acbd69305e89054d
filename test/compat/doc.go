// Package compat tests Holdfast against redis-server, and with the tools, proxies and client libraries of Redis.
package compat
