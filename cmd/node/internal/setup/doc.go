// Package setup is the command "holdfast init", which writes the files of a production cluster.
//
// What must never change between two runs lies in one private folder, the vault. The folders for the hosts are derived from it.
//
//	command         the flags, and the order of the steps
//	plan, backups   what the flags of all runs so far have asked for
//	vault, secrets  the originals, and how they are made
//	certificates    the CA, and the nodes' certificates
//	folders         which host gets what; the texts are in templates/
//	disk            writing, without losing what somebody has edited
package setup
