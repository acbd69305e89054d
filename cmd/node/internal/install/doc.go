// Package install is the command "holdfast install", which puts a folder from "holdfast init" into effect on a host.
//
//	command   the order of the steps
//	manifest  which cluster a folder belongs to, and how old it is
//	settings  what the service reads from the host's files, the folder's, or the result
//	identity  whether the folder belongs on this host
//	check     whether the service can start with the result
//	files     replacing files, without losing what somebody has edited
//	service   systemd
package install
