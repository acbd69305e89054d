// Package compat tests Holdfast against redis-server, and with the tools, client libraries and frameworks of Redis.
package compat
