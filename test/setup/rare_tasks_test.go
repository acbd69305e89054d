//go:build long

package setup

import (
	"strings"
	"testing"
)

func TestAllPasswordsAtOnce(t *testing.T) {
	s := newSite(t)
	s.deploy("")
	s.run("cp shop/private/operator.password previous")
	for _, user := range []string{"default", "operator", "application"} {
		s.changePassword("shop", user, "new-for-"+user)
	}
	s.run("exec < previous\n" + strings.Join(steps(s.run("holdfast init --out shop"), "h9"), "\n"))
	s.wantSession()
}

func TestOtherPorts(t *testing.T) {
	s := newSite(t)
	s.deploy("")
	s.follow("--out shop --hosts h1:7000,h2:7000,h3:7000", "h9")
	s.wantSession()
}
