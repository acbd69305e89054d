package fsm

import (
	"fmt"
	"slices"

	"holdfast/fsm/session"
)

// PresetOption stands in a POLICY SET, with the name of a framework, before the options that POLICY PRESET has expanded to.
const PresetOption = "PRESET"

// cutPreset separates the options of a POLICY SET that were given by hand from those of a preset.
func (tx *Tx) cutPreset(options [][]byte) (byHand, preset [][]byte) {
	for i := 0; i+2 < len(options); i += 2 {
		if is(options[i], PresetOption) && tx.since(VersionLastingTrials) {
			return options[:i], options[i+2:]
		}
	}
	return options, nil
}

// observes reports whether a policy, which may be nil, is the fence of a trial.
func (p *prefixPolicy) observes() bool {
	if p == nil {
		return false
	}
	_, observes := session.CutObserve(p.value)
	return observes
}

// withPreset returns the policies after the options of a preset. If it begins or ends a trial, it keeps what was set by hand,
// so that the policy which takes effect is the one that was tried.
func (tx *Tx) withPreset(all policies, prefix string, options [][]byte) (policies, error) {
	changed := all
	for pair := range slices.Chunk(options, 2) {
		tx.visits(len(changed))
		var err error
		changed, err = tx.withPolicy(changed, prefix, string(pair[0]), string(pair[1]))
		if err != nil {
			return nil, err
		}
		if added := changed.at(string(pair[0]), prefix); added != nil {
			added.ofPreset = true // withPolicy has made a copy
		}
	}
	observes := changed.at(fencePolicy, prefix).observes()
	if !observes && !all.at(fencePolicy, prefix).observes() {
		return changed, nil
	}
	for _, kept := range all {
		if kept.prefix != prefix || kept.ofPreset {
			continue
		}
		if kept.kind == fencePolicy {
			kept.value = session.WithObserve(kept.value, observes)
			if _, err := newPolicy(prefix, kept.kind, kept.value); err != nil { // it may have become too long for a snapshot
				return nil, err
			}
		}
		changed = changed.with(kept)
	}
	return changed, nil
}

// checkTrial refuses a new value of FENCE that would end a trial in passing. Only the value in force without its ,observe ends
// one, since that can mean nothing else.
func (tx *Tx) checkTrial(before, after policies, prefix string) error {
	fence := before.find(fencePolicy, []byte(prefix))
	if !tx.since(VersionLastingTrials) || !fence.observes() {
		return nil
	}
	tx.charge(len(after) * len(after))
	was := session.Compile(before.ofSessions()).Of(fence.prefix)
	now := session.Compile(after.ofSessions()).Of(prefix)
	if now == nil || now.Observes || len(now.App) > len(fence.prefix) { // another application inherits no trial
		return nil
	}
	sameFence := now.Fence == was.Fence && now.FenceAll == was.FenceAll && now.Deletes == was.Deletes
	if sameFence || now.Fence == 0 && now.Marks == session.NoMarks {
		return nil
	}
	return NewError("ERR", fmt.Sprintf("this change of FENCE would end the trial of the prefix %q: "+
		"add ,observe to the new value, or first end the trial with FENCE %s", fence.prefix, session.WithObserve(fence.value, false)))
}
