package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// composesMessages has the files whose log messages are not constant, and what they put into them.
var composesMessages = map[string]string{
	"cluster/agent/search_poll.go":              "an agent's log is in no archive",
	"cluster/internal/bootstrap/coordinator.go": "node ids, addresses and the errors of connections",
	"cluster/internal/bootstrap/promise.go":     "node ids",
	"cluster/internal/consensus/logger.go":      "Raft's constant messages",
	"cluster/internal/datadir/dir.go":           "constant advice",
	"cluster/internal/membership/change.go":     "constants from a table",
	"cluster/peertls/expiry.go":                 "the names of certificate files",
	"cmd/node/backups/restore.go":               "times, indexes and the names of backups",
	"cmd/node/settings_backup.go":               "the names of flags",
}

// The archive of holdfast debug has every log message, and checks only the attributes. Data must therefore be logged as an
// attribute.
func TestLogMessagesAreConstant(t *testing.T) {
	logCall := regexp.MustCompile(`(?i)log\w*(\(\))?\.(Info|Warn|Error|Log|LogAttrs)$`)
	for name, text := range files(t, ".go") {
		if strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "test/") || composesMessages[name] != "" {
			continue
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, name, text, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			call, ok := node.(*ast.CallExpr)
			if !ok || len(call.Args) == 0 {
				continue
			}
			found := logCall.FindStringSubmatch(types.ExprString(call.Fun))
			if found == nil {
				continue
			}
			message := call.Args[0]
			if strings.HasPrefix(found[2], "Log") { // a context and a level come first
				message = call.Args[min(2, len(call.Args)-1)]
			}
			if !isLiteral(message) {
				t.Errorf("%s: the message %s is not a string literal", positions.Position(call.Pos()), types.ExprString(message))
			}
		}
	}
}

// isLiteral reports whether an expression is a literal, or a sum of literals.
func isLiteral(e ast.Expr) bool {
	if sum, ok := e.(*ast.BinaryExpr); ok {
		return isLiteral(sum.X) && isLiteral(sum.Y)
	}
	_, ok := e.(*ast.BasicLit)
	return ok
}
