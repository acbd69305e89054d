package transport

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
)

// maxNumber is the largest term or index accepted from a peer, far above any real one. Raft adopts any later term that
// it sees, so the largest uint64 as a term would rule out any further election, and as an index any further entry.
const maxNumber = 1 << 62

var errNumber = errors.New("impossible: a term or an index that no cluster can have reached")

// checkRequest returns an error if a peer's request must not reach raft, because this node would panic or store
// something that it could not recover from. Requests of healthy nodes pass, except the last ones of a deposed leader:
// raft fills those from a log that may already have the successor's entries.
func checkRequest(command any) error {
	switch r := command.(type) {
	case *raft.AppendEntriesRequest:
		if err := checkNumbers(r.Term, r.PrevLogEntry, r.PrevLogTerm, r.LeaderCommitIndex); err != nil {
			return err
		}
		previousTerm := r.PrevLogTerm
		for i, entry := range r.Entries {
			if err := checkEntry(entry, r.PrevLogEntry+1+uint64(i), previousTerm, r.Term); err != nil {
				return fmt.Errorf("entry %d: %w", r.PrevLogEntry+1+uint64(i), err)
			}
			previousTerm = entry.Term
		}
	case *raft.RequestVoteRequest:
		return checkNumbers(r.Term, r.LastLogIndex, r.LastLogTerm)
	case *raft.RequestPreVoteRequest:
		return checkNumbers(r.Term, r.LastLogIndex, r.LastLogTerm)
	case *raft.InstallSnapshotRequest:
		if r.SnapshotVersion != raft.SnapshotVersionMax || r.LastLogTerm > r.Term || r.ConfigurationIndex > r.LastLogIndex {
			return errors.New("impossible: a snapshot that no leader can have")
		}
		return errors.Join(checkNumbers(r.Term, r.LastLogIndex), checkMembers(r.Configuration))
	}
	return nil
}

func checkNumbers(numbers ...uint64) error {
	for _, number := range numbers {
		if number > maxNumber {
			return errNumber
		}
	}
	return nil
}

// checkEntry validates one entry of an AppendEntries request from the leader of term. The entry must have the given
// index, a term between previousTerm and term, and contents that this node can apply.
func checkEntry(entry *raft.Log, index, previousTerm, term uint64) error {
	if entry == nil || entry.Index != index || entry.Term > term {
		return errors.New("impossible: index out of sequence, or term later than the leader's")
	}
	if entry.Term < previousTerm {
		return errors.New("impossible: term below its predecessor's")
	}
	switch entry.Type {
	case raft.LogCommand:
		return fsm.CheckEntry(entry.Data)
	case raft.LogConfiguration:
		return checkMembers(entry.Data)
	case raft.LogNoop, raft.LogBarrier:
		return nil
	}
	return fmt.Errorf("impossible: type %d", entry.Type)
}

// checkMembers validates an encoded Raft configuration, with the checks that raft itself makes only at the leader.
func checkMembers(encoded []byte) (err error) {
	defer func() {
		if problem := recover(); problem != nil {
			err = fmt.Errorf("impossible members: %v", problem)
		}
	}()
	voters, seen := 0, map[string]bool{}
	for _, server := range raft.DecodeConfiguration(encoded).Servers {
		id, address := "id "+string(server.ID), "address "+string(server.Address)
		if server.ID == "" || server.Address == "" || seen[id] || seen[address] {
			return fmt.Errorf("impossible members: %q at %q", server.ID, server.Address)
		}
		seen[id], seen[address] = true, true
		if server.Suffrage == raft.Voter {
			voters++
		}
	}
	if voters == 0 {
		return errors.New("impossible members: no voter")
	}
	return nil
}

// checkTerm returns err, or else an error if the term in a response exceeds maxNumber, so that raft does not adopt it.
func checkTerm(err error, term uint64) error {
	if err != nil {
		return err
	}
	return checkNumbers(term)
}

// checkedSnapshot validates the leader's snapshot while raft reads it. If the snapshot is incomplete or damaged, Read
// returns the reason in place of io.EOF. Raft would otherwise keep the snapshot, delete the older ones, and never start
// again.
type checkedSnapshot struct {
	io.Reader
	check fsm.SnapshotCheck
}

func (c *checkedSnapshot) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.check.Write(b[:n])
	if err == io.EOF {
		if bad := c.check.Err(); bad != nil {
			err = bad
		}
	}
	return n, err
}
