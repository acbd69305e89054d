package precheck

import (
	"errors"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// ErrNotInGroup means that a process cannot give a file to a group, because it is neither root nor a member.
var ErrNotInGroup = errors.New("the agent is not a member of this group, so it cannot give its socket to the group; " +
	"under systemd, add the group to SupplementaryGroups= with systemctl edit holdfast-agent")

// LookupGroup returns the gid for a group's name or number. A number needs no entry in the group database, which a
// container may lack. Like LookupUser, it asks getent for the groups outside /etc/group.
func LookupGroup(nameOrID string) (int, error) {
	if gid, err := strconv.ParseUint(nameOrID, 10, 31); err == nil {
		return int(gid), nil
	}
	if group, err := user.LookupGroup(nameOrID); err == nil {
		return strconv.Atoi(group.Gid)
	}
	line, _ := exec.Command("/usr/bin/getent", "group", "--", nameOrID).Output()
	fields := strings.Split(string(line), ":")
	if len(fields) < 4 {
		return 0, errors.New("this host has no such group")
	}
	return strconv.Atoi(fields[2])
}

// CanGiveGroup returns ErrNotInGroup if the agent could not give the group gid to a file that it creates in dir. It must
// be called after Enter. If systemd cannot be asked, it returns nil, and Sandbox has the error.
func (s Service) CanGiveGroup(gid int, dir string) error {
	var info unix.Stat_t
	isInherited := unix.Stat(dir, &info) == nil && info.Mode&unix.S_ISGID != 0 && int(info.Gid) == gid
	isRoot := s.packaged == nil && os.Geteuid() == 0
	if isInherited || isRoot || s.isStaged { // "holdfast install" adds the group to the unit after its check
		return nil
	}
	if groups, err := s.agentGroups(); err == nil && !slices.Contains(groups, gid) {
		return ErrNotInGroup
	}
	return nil
}

// agentGroups returns the groups of the packaged agent's user and unit, or else those of this process.
func (s Service) agentGroups() ([]int, error) {
	if s.packaged == nil {
		groups, err := os.Getgroups()
		return append(groups, os.Getegid()), err
	}
	groups := groupsOf(s.packaged)
	unit, err := ShowUnit(agentUnit)
	for name := range strings.FieldsSeq(unit["Group"] + " " + unit["SupplementaryGroups"]) {
		if gid, err := LookupGroup(name); err == nil {
			groups = append(groups, gid)
		}
	}
	return groups, err
}
