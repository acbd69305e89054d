// Package install is the command "holdfast install", which installs a folder from "holdfast init" on a host. Its code
// distinguishes three versions of the files: present (on the host), offered (in the folder) and the result after the
// installation.
//
//	command   the order of the steps
//	manifest  which cluster a folder belongs to, and how old it is
//	settings  the settings that the service would read from each version of the files
//	identity  whether the folder belongs on this host
//	accounts  who may use an agent
//	check     whether the service can start with the result
//	files     replacing files without losing manual edits
//	service   controlling the systemd units
package install
