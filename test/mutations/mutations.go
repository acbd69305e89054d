package main

import "slices"

// mutation is a change that breaks a guarantee, and the test that has to notice.
type mutation struct {
	name     string
	file     string
	old, new string
	pkg      string
	test     string
	more     []edit // further changes, for a guarantee that several checks keep
}

// edit replaces the one occurrence of a text in a file.
type edit struct{ file, old, new string }

func (m mutation) edits() []edit { return append([]edit{{m.file, m.old, m.new}}, m.more...) }

var mutations = slices.Concat(durabilityMutations, consistencyMutations, offerMutations, chainMutations, overlapMutations,
	registrationMutations, readMutations, refusalMutations, fleetMutations, fullStoreMutations, localUserMutations,
	onceMutations, accessMutations, revocationMutations, sharingMutations, adviceMutations, logoutMutations, degradationMutations, overloadMutations, restartMutations, setupMutations, detectionMutations,
	protocolMutations, membershipMutations, revokeMutations, turnMutations, jobMutations, contextMutations, replayMutations, messageMutations, copyMutations, upgradeMutations, checkMutations,
	envelopeMutations, historyMutations, agentHealthMutations, consoleMutations, debugMutations, slownessMutations, exposureMutations, auditMutations,
	quickRestartMutations, linkMutations, garbageMutations, memoryMutations, guardMutations, lockMutations)
