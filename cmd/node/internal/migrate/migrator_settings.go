package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/fsm"
	"holdfast/internal/infotext"
)

// setting is a server setting that an application may rely on, with its values at the source and at the cluster.
type setting struct {
	name, standard string // the setting's name, and its default value, which is the same on both sides

	atSource, atCluster string
	unread              error // why the value of one side could not be read; nil if both are known
}

func (m *Migrator) settings(ctx context.Context) ([]setting, error) {
	all := []setting{{name: fsm.NotifySetting}, {name: fsm.MaxMemoryPolicySetting, standard: "noeviction"}}
	for i := range all {
		s := &all[i]
		var sourceErr, clusterErr error
		s.atSource, sourceErr = settingOf(m.atSource(ctx, "CONFIG", "GET", s.name))
		if policy := infotext.Field(m.server.info, "maxmemory_policy"); s.name == fsm.MaxMemoryPolicySetting && policy != "" {
			s.atSource, sourceErr = policy, nil // take maxmemory-policy from INFO, because hosted services often deny CONFIG
		}
		s.atCluster, clusterErr = settingOf(m.atCluster(ctx, "CONFIG", "GET", s.name))
		for _, err := range []error{clusterErr, sourceErr} {
			if err != nil && !keycopy.IsDenied(err) && !errors.Is(err, errNoSetting) {
				return nil, err
			}
			if err != nil {
				s.unread = err
			}
		}
	}
	return all, nil
}

var errNoSetting = errors.New("CONFIG GET does not show it")

func settingOf(reply any, err error) (string, error) {
	pair, err := redis.Strings(reply, err)
	switch {
	case err != nil:
		return "", err
	case len(pair) != 2:
		return "", errNoSetting
	}
	return pair[1], nil
}

// agrees reports whether both sides have the same value. It ignores the order of letters, which does not matter in
// notify-keyspace-events.
func (s setting) agrees() bool {
	letters := func(value string) []byte { return slices.Sorted(slices.Values([]byte(value))) }
	return slices.Equal(letters(s.atSource), letters(s.atCluster))
}

// isCopied reports whether the switch copies the source's value to the cluster. It does so only if the cluster still
// has the default, so that a value chosen by the operator is kept.
func (s setting) isCopied() bool { return s.unread == nil && !s.agrees() && s.atCluster == s.standard }

// supported returns the source's value without what the cluster would refuse: the class of events for key misses.
func (s setting) supported() string {
	if s.name != fsm.NotifySetting {
		return s.atSource
	}
	return strings.ReplaceAll(s.atSource, "m", "")
}

// warning returns a message if the setting differs between the sides or could not be read, and otherwise "".
func (s setting) warning() string {
	switch {
	case s.unread != nil:
		return fmt.Sprintf("%s could not be read (%v). If the application relies on it, give both sides the same value.", s.name, s.unread)
	case !s.agrees():
		return fmt.Sprintf("%s is %q at the source and %q at the cluster; the migration changes neither.", s.name, s.atSource, s.atCluster)
	}
	return ""
}

func (m *Migrator) copySettings(ctx context.Context) error {
	settings, err := m.settings(ctx)
	for _, s := range settings {
		if s.isCopied() {
			value := s.supported()
			_, err := m.atCluster(ctx, "CONFIG", "SET", s.name, value)
			switch {
			case err == nil && value != s.atSource:
				m.say("Set %s to %q. The source has %q, but the cluster sends no events for key misses.", s.name, value, s.atSource)
				continue
			case err == nil:
				m.say("Set %s to %q, as at the source.", s.name, s.atSource)
				continue
			case !keycopy.IsDenied(err):
				return err
			}
			m.say("The cluster refuses the source's %s (%v).", s.name, err)
		}
		if warning := s.warning(); warning != "" {
			m.say("%s", warning)
		}
	}
	return err
}

// compareSettings warns about settings that differ between the sides before a rollback. It does not change them,
// because other applications may rely on the source's settings.
func (m *Migrator) compareSettings(ctx context.Context) error {
	settings, err := m.settings(ctx)
	for _, s := range settings {
		if warning := s.warning(); warning != "" {
			m.say("%s", warning)
		}
	}
	return err
}

// checkScripts makes sure that the cluster has the scripts that clients call by the given hashes. It copies a missing
// script if the source reveals its text, as Valkey does with SCRIPT SHOW, and warns about the scripts that it cannot
// copy.
func (m *Migrator) checkScripts(ctx context.Context, hashes map[string]bool) error {
	var unknown []string
	for _, hash := range slices.Sorted(maps.Keys(hashes)) {
		atSource, err := redis.Ints(m.atSource(ctx, "SCRIPT", "EXISTS", hash))
		if err != nil && !keycopy.IsDenied(err) {
			return err
		}
		atCluster, err := redis.Ints(m.atCluster(ctx, "SCRIPT", "EXISTS", hash))
		if err != nil && !keycopy.IsDenied(err) {
			return err
		}
		if slices.Contains(atCluster, 1) || slices.Contains(atSource, 0) {
			continue
		}
		source, err := redis.String(m.atSource(ctx, "SCRIPT", "SHOW", hash))
		if err == nil {
			_, err = m.atCluster(ctx, "SCRIPT", "LOAD", source)
		}
		switch {
		case keycopy.IsDenied(err):
			unknown = append(unknown, fmt.Sprintf("%.40q", hash))
		case err != nil:
			return err
		}
	}
	if unknown != nil {
		m.say("Clients call scripts that cannot be copied, because no agent has seen their text and the source does not reveal it: %s. "+
			"They get NOSCRIPT after the switch, unless you SCRIPT LOAD them at the cluster.", some(unknown))
	}
	return nil
}

// copyScriptsBack loads the cluster's cached scripts at the source, skipping the scripts that this attempt has already
// loaded.
func (m *Migrator) copyScriptsBack(ctx context.Context) error {
	sources, err := redis.Strings(m.atCluster(ctx, "MIGRATION", "SCRIPTS"))
	var denial error
	for _, source := range sources {
		if m.copying.seenScripts[source] {
			continue
		}
		m.copying.seenScripts[source] = true
		switch _, err := m.atSource(ctx, "SCRIPT", "LOAD", source); {
		case keycopy.IsDenied(err):
			denial = err
		case err != nil:
			return err
		}
	}
	if denial != nil {
		m.say("The source refuses some of the cluster's cached scripts (%v), so a client may get NOSCRIPT.", denial)
	}
	return err
}

// compareFunctions warns about the source's function libraries that the cluster lacks or has changed. A rollback leaves
// such libraries in place, because they may belong to another application.
func (m *Migrator) compareFunctions(ctx context.Context) error {
	ours, err := librariesOf(m.atCluster(ctx, "FUNCTION", "LIST", "WITHCODE"))
	if err != nil {
		return err
	}
	theirs, err := librariesOf(m.atSource(ctx, "FUNCTION", "LIST", "WITHCODE"))
	if err != nil && !keycopy.IsDenied(err) {
		return err
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(theirs)) {
		if theirs[name] != ours[name] {
			names = append(names, fmt.Sprintf("%q", name))
		}
	}
	if names != nil {
		m.say("The source keeps function libraries that the cluster lacks or has changed: %s. Delete or load them there yourself.", some(names))
	}
	return nil
}

// librariesOf returns the code of each library in a reply to FUNCTION LIST WITHCODE.
func librariesOf(reply any, err error) (map[string]string, error) {
	list, err := redis.Values(reply, err)
	codes := map[string]string{}
	for _, library := range list {
		var l struct {
			Name string `redis:"library_name"`
			Code string `redis:"library_code"`
		}
		fields, _ := library.([]any)
		if err := redis.ScanStruct(fields, &l); err != nil {
			return nil, err
		}
		codes[l.Name] = l.Code
	}
	return codes, err
}
