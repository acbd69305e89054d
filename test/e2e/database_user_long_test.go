//go:build long

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// The commands that take several requests work for a user who is limited to database 1: revokes that run as jobs, and
// a transaction that is staged in parts.
func TestDatabaseUserInSteps(t *testing.T) {
	t.Parallel()
	const sessions = 7000
	for _, throughAgent := range []bool{false, true} {
		s := newDatabaseSide(t, throughAgent)
		for _, line := range []string{"SESSION REVOKE USER bot", "SESSION REVOKEALL DB 1"} {
			suite.Do(t, s.admin, "EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'sess:' .. ARGV[2] .. i, 'bot') end", "0", fmt.Sprint(sessions), line)
			if got := s.ask(strings.Fields(line)); got != int64(sessions) {
				t.Errorf("%s at %s: got %v, want %d", line, s.server.Name, got, sessions)
			}
		}
		large := slices.Repeat([][]string{{"SET", "large", strings.Repeat("v", 1<<20)}}, 20)
		got := s.ask(slices.Concat([][]string{{"WATCH", "large"}, {"MULTI"}}, large, [][]string{{"EXEC"}})...)
		if want := slices.Repeat([]any{"OK"}, len(large)); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("a large transaction at %s: got %v", s.server.Name, got)
		}
	}
}
