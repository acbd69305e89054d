package main

import "slices"

// mutation is a change that breaks a promise, and the test that has to notice.
type mutation struct {
	name     string
	file     string
	old, new string
	pkg      string
	test     string
	more     []edit // further changes, for a promise that several checks keep
	slow     bool   // the test needs more than 40 seconds to notice it, or bounds processor time; it is compiled with optimization
}

// edit replaces the one occurrence of a text in a file.
type edit struct{ file, old, new string }

func (m mutation) edits() []edit { return append([]edit{{m.file, m.old, m.new}}, m.more...) }

var mutations = slices.Concat(stateMutations, limitMutations, scanMutations, storageMutations, clusterMutations, clientMutations, modeMutations, distanceMutations, toolMutations, settingsMutations, importMutations, migrateMutations, keycopyMutations, sessionMutations, detectMutations, monitoringMutations, scaleMutations, copyMutations, consoleMutations, backupMutations, releaseMutations, touchMutations, nearestMutations)
