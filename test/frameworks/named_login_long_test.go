//go:build long

package frameworks

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// --user names an ACL user if one can log in so, and otherwise the id of a login.
func TestUserFlagHasBothMeanings(t *testing.T) {
	t.Parallel()
	node := suite.Start(t, "--requirepass", "secret").Nodes[0]
	node.Password = "secret"
	suite.MustDo(t, node, "ACL", "SETUSER", "operator", "on", ">other", "~*", "+@all")
	storeSessions(t, node, "sess:", `"piloto":4711`, `"pilot":"operator"`, `"webID":"https://id.example/ann"`)
	config := filepath.Join(t.TempDir(), "cluster.conf")
	must(t, os.WriteFile(config, []byte("nodes "+node.Addr+"\nuser operator\npassword other\n"), 0o600))
	detect := "sessions detect --nodes " + node.Addr
	says(t, detect+" --user operator --password other", true, "--user-id ID --prefix sess:")
	says(t, detect+" --user operator --password wrong", false, "WRONGPASS")
	says(t, detect+" --user 4711 --password secret", true, "PATH piloto ")
	says(t, detect+" --user 4711 --user 999 --password secret", false, "PATH piloto ")
	says(t, "sessions detect --user 4711 --config "+config, true, "PATH piloto ")
	says(t, "sessions detect --user 4711 redis://operator:other@"+node.Addr, true, "PATH piloto ")
	says(t, "sessions detect --user-id operator --config "+config, true, "PATH pilot ")
	says(t, "sessions detect --user-id https://id.example/ann --config "+config, true, "PATH webID ")
}

// The command that an issue prints accepts it, for --apply, the status and a revoke, and keeps what was accepted before.
func TestIssuesAreAccepted(t *testing.T) {
	t.Parallel()
	r := &replay{t: t, node: suite.Start(t).Nodes[0]}
	storeSessions(t, r.node, "sess:", `"uid":7`, `"adminId":1`, `"staff":{"id":2}`)
	for range 2 {
		out, err := r.apply()
		accept := regexp.MustCompile(`To accept this, run (POLICY SET sess: ACCEPT \S+)\.`).FindStringSubmatch(out)
		if err == nil || accept == nil {
			t.Fatalf("want an issue that can be accepted: %v\n%s", err, out)
		}
		suite.MustDo(t, r.node, strings.Fields(accept[1])...)
	}
	r.applies("Accepted: some sessions seem logged in at staff.id")
	says(t, "status --http "+r.node.HTTP, true, "Healthy")
	says(t, "sessions revoke 7 --http "+r.node.HTTP, true, "Sessions revoked: 1")
	suite.MustDo(t, r.node, "POLICY", "DEL", "sess:", "ACCEPT")
	says(t, "status --http "+r.node.HTTP, true, "seem logged in at adminId")
}

// Entra ID's claim sub is in no directory, so the operator chooses oid. A revoke also ends the session in which
// a thief impersonates a customer.
func TestIdentitiesInTokensAndImpersonations(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	const oid, claims = "5b1f0c3e", "eyJzdWIiOiJwYWlyd2lzZSIsIm9pZCI6IjViMWYwYzNlIn0" // {"sub":"pairwise","oid":"5b1f0c3e"}
	apply := "sessions detect --apply --nodes " + node.Addr
	suite.MustDo(t, node, "SET", "sso:"+strings.Repeat("a", 32), `{"header":{"iat":1},"data":{"id_token":"e30.`+claims+`.c2ln"}}`)
	says(t, apply, false, "the user may be at id_token.@jwt.oid or at id_token.@jwt.sub")
	says(t, apply+" --user-id "+oid, true, `PATH "data.id_token.@jwt.oid"`)
	says(t, "sessions revoke "+oid+" --http "+node.HTTP, true, "Sessions revoked: 1")

	storeSessions(t, node, "sess:", `"uid":1`, `"uid":52,"hijack_history":[1]`)
	says(t, apply, true, "knows 2 sessions")
	says(t, "sessions revoke 1 --http "+node.HTTP, true, "Sessions revoked: 2")
}
