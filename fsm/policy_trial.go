package fsm

import (
	"fmt"
	"slices"

	"holdfast/fsm/session"
)

// PresetOption is an option of POLICY SET whose value is the name of a framework. The options after it are the
// expansion of POLICY PRESET, as opposed to options that the operator has set by hand.
const PresetOption = "PRESET"

// cutPreset splits the options of a POLICY SET at PresetOption, into those set by hand and those from a preset.
func (tx *Tx) cutPreset(options [][]byte) (byHand, preset [][]byte) {
	for i := 0; i+2 < len(options); i += 2 {
		if is(options[i], PresetOption) && tx.since(VersionLastingTrials) {
			return options[:i], options[i+2:]
		}
	}
	return options, nil
}

// observes reports whether p, which may be nil, is a FENCE policy with the option ",observe": a trial (dry run) of the
// fence.
func (p *prefixPolicy) observes() bool {
	if p == nil {
		return false
	}
	_, observes := session.CutObserve(p.value)
	return observes
}

// withPreset returns a copy of all with a preset's options applied to prefix. If the preset begins, repeats or ends a
// trial (dry run) of the fence, policies that were set by hand are kept, so that the configuration which takes effect
// is the one that was tried.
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
			added.ofPreset = true // safe to modify, because withPolicy has returned a copy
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
			if _, err := newPolicy(prefix, kept.kind, kept.value); err != nil {
				// With ",observe" added, the FENCE policy's value may exceed the length that a snapshot can load.
				return nil, err
			}
		}
		changed = changed.with(kept)
	}
	return changed, nil
}

// checkTrial refuses a change of FENCE that would end a trial (dry run) of the fence by accident. To end a trial, the
// operator sets the current value without ",observe", which can have no other purpose. Turning off both FENCE and MARK
// is accepted too.
func (tx *Tx) checkTrial(before, after policies, prefix string) error {
	fence := before.find(fencePolicy, []byte(prefix))
	if !tx.since(VersionLastingTrials) || !fence.observes() {
		return nil
	}
	tx.charge(len(after) * len(after))
	was := session.Compile(before.ofSessions()).Of(fence.prefix)
	now := session.Compile(after.ofSessions()).Of(prefix)
	if now == nil || now.Observes || len(now.App) > len(fence.prefix) { // the trial continues, or does not cover this application
		return nil
	}
	sameFence := now.Fence == was.Fence && now.FenceAll == was.FenceAll && now.Deletes == was.Deletes
	if sameFence || now.Fence == 0 && now.Marks == session.NoMarks {
		return nil
	}
	return NewError("ERR", fmt.Sprintf("this change of FENCE would end the trial of the prefix %q: "+
		"add ,observe to the new value, or first end the trial with FENCE %s", fence.prefix, session.WithObserve(fence.value, false)))
}
