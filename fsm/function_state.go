package fsm

import (
	"fmt"
	"slices"
	"strconv"

	"holdfast/fsm/lua"
)

// stateCheck refuses a function call that keeps state in its library's variables.
//
// Redis keeps those variables from call to call, whereas here each call begins with a fresh library (see the type
// functions). That gives Redis's results if the library only caches in them, and wrong ones if it counts. No rule about
// assignments tells the two apart: seen[id] = true is a cache in one library and a record in the next. So after a call that has
// assigned to its library, the check looks for evidence, in dry runs that change no key (see dryRun). It refuses the call
// on any of these:
//
//  1. A repetition of the call, with the same replies from the keyspace, changes the variables again. They then count
//     something, even if that shows only after a hundred calls.
//  2. That repetition gives another reply.
//  3. A next call replies or writes differently with the changed variables than with fresh ones. The next calls that are
//     tried are this function with the same and with similar arguments, and each other function that can reach what has
//     changed.
//
// A cache passes all three. The refusal rolls back the call's writes and its transaction, as an exceeded limit does. The
// check depends only on the call and the keyspace, so all nodes agree, and it needs no state for FCALL_RO to keep.
//
// Keeping the variables in the replicated state would not replace the check. FCALL_RO runs at one node and could not
// store them, and a memo table would grow without a bound. TestFunctionStateAgainstRedis guards the check.
type stateCheck struct {
	run  *scriptRun // the call that has just ended; its VM is charged for the check
	call *functionCall
	work int // the instructions that the call has taken
}

// Besides a multiple of the call's own work, rule 3 may take stateCheckWork in all, and nextCallWork for each run. It
// skips the next calls for which that does not suffice.
const (
	stateCheckWork = 1_000_000
	nextCallWork   = 100_000
)

// libraryCopy is one load of a library, in a state to which it can return.
type libraryCopy struct {
	callbacks []*lua.Function // in the order of their registration
	state     *lua.State
}

// nextCall is a call with which a stateCheck looks for the effect of the changed variables.
type nextCall struct {
	function   int // index in libraryCopy.callbacks
	keys, args [][]byte

	// guessed means that the arguments have another shape than the checked call's, and may make no sense. A cache can take
	// a missing argument for its own empty state, so such a call counts only if it merely reads the variables.
	guessed bool
}

// refuseKeptState panics with a refusal if the function call that has just ended with the given reply keeps state.
func (r *scriptRun) refuseKeptState(reply Reply) {
	c := stateCheck{run: r, call: r.function, work: r.vm.Work() - r.tx.scriptWork}
	if c.findsState(reply) {
		panic(refusal{limitError("ERR", fmt.Sprintf(
			"Function %s keeps state in its library's variables, which do not persist between calls, so the call was undone: keep the state in keys", r.name))})
	}
}

func (c *stateCheck) findsState(reply Reply) bool {
	vm := c.run.vm
	used := libraryCopy{c.call.callbacks, vm.Save(c.call.callbacks)}
	own := nextCall{slices.Index(used.callbacks, c.call.callback), c.call.keys, c.call.args, false}
	again := c.dry(used, own, repeating, vm.StepsLeft())
	if !again.ended || vm.Digest(used.callbacks...) != used.state.Digest || again.repeated() && string(again.reply) != string(reply) {
		return true
	}
	fresh := c.loadAgain()
	if fresh.state.Digest == used.state.Digest {
		return false
	}
	end := vm.Work() + min(stateCheckWork+4*c.work, vm.StepsLeft()/2)
	for _, next := range c.nextCalls(own, used, fresh, end) {
		if vm.Work() >= end {
			break
		}
		steps := min(nextCallWork+2*c.work, (end-vm.Work())/2)
		with := c.dry(used, next, following, steps)
		if !with.ended || next.guessed && (with.failed || vm.Digest(used.callbacks...) != used.state.Digest) {
			continue
		}
		if without := c.dry(fresh, next, following, steps); without.ended && with.differsFrom(without) {
			return true
		}
	}
	return false
}

// loadAgain returns a fresh copy of the library.
func (c *stateCheck) loadAgain() libraryCopy {
	run := c.newRun(c.run.vm.StepsLeft(), 0)
	run.function = &functionCall{}
	defer run.vm.Release()
	run.vm.Load(c.call.program) // it has succeeded for the call itself
	fresh := libraryCopy{run.function.callbacks, run.vm.Save(run.function.callbacks)}
	c.run.vm.Charge(run.vm.Work())
	return fresh
}

// nextCalls returns the calls for rule 3, the likeliest evidence first. Both copies of the library must be in their saved
// states. It stops looking for other functions when the work of the check has reached end.
func (c *stateCheck) nextCalls(own nextCall, used, fresh libraryCopy, end int) []nextCall {
	vm, operations := c.run.vm, c.operations(used)
	vm.Allocate(3 * (lineBytes(own.args) + argMemory*len(own.args)))
	calls := slices.Concat(own.andShorter(), own.similar(0))
	if len(operations) > 0 {
		calls = append(calls, own.similar(1)...)
	}
	for i, callback := range used.callbacks {
		if i != own.function && vm.Work() < end && vm.Digest(callback) != vm.Digest(fresh.callbacks[i]) {
			calls = append(calls, nextCall{i, own.keys, own.args, false}.andShorter()...)
		}
	}
	for _, operation := range operations {
		calls = append(calls, own.withOperation(operation).andShorter()...)
	}
	return calls
}

// Limits on the calls with another operation, each of which has a copy of the arguments.
const (
	maxOperations         = 64
	maxOperationArguments = 64
)

// operations returns the other words that the call's first argument could be, if it seems to select an operation, as in
// FCALL config 0 get. Such words are compared with a value, or name a function in a table.
func (c *stateCheck) operations(used libraryCopy) []string {
	if len(c.call.args) == 0 || len(c.call.args) > maxOperationArguments {
		return nil
	}
	words := slices.Concat(c.call.program.Compared(), used.state.Handlers())
	c.run.vm.Charge(elementWork * len(words))
	slices.Sort(words)
	words = slices.Compact(words)
	at, found := slices.BinarySearch(words, string(c.call.args[0]))
	if !found {
		return nil
	}
	words = slices.Delete(words, at, at+1)
	return words[:min(len(words), maxOperations)]
}

func (n nextCall) withOperation(word string) nextCall {
	n.args = slices.Concat([][]byte{[]byte(word)}, n.args[1:])
	n.guessed = true
	return n
}

// andShorter returns the call, and the call without its last argument: what sets a value often takes one more than what gets it.
func (n nextCall) andShorter() []nextCall {
	if len(n.args) == 0 {
		return []nextCall{n}
	}
	return []nextCall{n, {n.function, n.keys, n.args[:len(n.args)-1], true}}
}

// similar returns the call with other keys and greater arguments, with lesser ones, and with another last one. The
// arguments before the index first stay.
func (n nextCall) similar(first int) (calls []nextCall) {
	if len(n.keys) > 0 || len(n.args) > first {
		greater := n.shifted(first, +1)
		greater.keys = otherNames(n.keys)
		calls = append(calls, greater)
	}
	if len(n.args) > first {
		calls = append(calls, n.shifted(first, -1))
	}
	if len(n.args) > first+1 {
		calls = append(calls, n.shifted(len(n.args)-1, +1))
	}
	return calls
}

// shifted returns the call with its arguments from the given index on made greater or lesser, as numbers or else as text.
func (n nextCall) shifted(from int, by int64) nextCall {
	n.args = slices.Clone(n.args)
	for i, arg := range n.args[from:] {
		switch number, isNumber := ParseInt(arg); {
		case isNumber:
			arg = strconv.AppendInt(nil, number+by, 10)
		case by > 0:
			arg = append(slices.Clip(arg), '1')
		default:
			arg = arg[:max(len(arg)-1, 0)]
		}
		n.args[from+i] = arg
	}
	return n
}
