// Package transfer copies keys from the files of other stores into a cluster, for `holdfast import`. It also reads from
// a running server: a dump for `holdfast backup`, and a sample of sessions for `holdfast sessions`. Begin reading at
// Run.
//
//	source*  the kinds of source: the files of Redis, and the stores of express-session
//	aof*     replaying an append-only file
//	mongo*   the formats of mongodump and mongoexport
//	sample*  reading some keys and the policies of a running server
package transfer
