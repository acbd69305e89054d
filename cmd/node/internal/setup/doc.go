// Package setup is the command "holdfast init", which writes the files of a production cluster.
//
// Whatever must stay the same between runs, such as secrets, lies in the folder private/, which the code calls the
// vault. The folders for the hosts are derived from it.
//
//	command                      the flags, and the order of the steps
//	plan, backups, applications  what the flags of all runs so far have asked for
//	vault, secrets, rebuild      the original secrets, how they are generated, and how lost ones are recovered
//	lockout                      which secrets a stolen host had, and their replacement
//	certificates                 the CA, and the nodes' certificates
//	folders, manifests           which host gets which files; their texts are in templates/
//	disk                         writing files without losing manual edits
//	report, changes, warnings    the report that the operator reads
package setup
