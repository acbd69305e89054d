// Package system tests what depends on the host: cgroups, Docker, namespaces and the shell scripts. Most of it needs root on Linux.
package system
