// Package setup is the command "holdfast init", which writes the files of a production cluster.
//
// What must never change between two runs lies in one private folder, the vault. The folders for the hosts are derived from it.
//
//	command                      the flags, and the order of the steps
//	plan, backups, applications  what the flags of all runs so far have asked for
//	vault, secrets, rebuild      the originals, how they are made, and how lost ones are found
//	certificates                 the CA, and the nodes' certificates
//	folders, manifests           which host gets what; the texts are in templates/
//	disk                         writing, without losing what somebody has edited
//	report, changes, warnings    what the operator is told
package setup
