package lint

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The result of `make test` must not depend on the machine's speed. So what it runs outside a bubble of testing/synctest may not
// sleep, and may not require that something ends within less than a minute.
const (
	sleeps     = "sleeps: wait for a condition with package wait, or run the test in testing/synctest"
	timesOut   = "gives up after less than a minute: use wait.Timeout, or run the test in testing/synctest"
	upperBound = "has an upper bound on wall time: report it with need.TooSlow, or run the test in testing/synctest"
)

// exemptionPrefix begins a comment that exempts its line, and says why a slow machine cannot fail it.
const exemptionPrefix = "// wall time: "

func TestNoWallTime(t *testing.T) {
	for _, finding := range wallTime(parseGate(t)) {
		t.Error(finding)
	}
}

// wallTime returns the places where real time decides.
func wallTime(s *sources) (findings []string) {
	for _, d := range s.inRealTime() {
		measured := stopwatches(d.node)
		s.inspectRealTime(d.node, func(node ast.Node) {
			if why := checkNode(node, measured); why != "" && !s.isExempt(d.file, node) {
				at := s.positions.Position(node.Pos())
				findings = append(findings, fmt.Sprintf("%s:%d: %s %s", at.Filename, at.Line, d.name, why))
			}
		})
	}
	slices.Sort(findings)
	return slices.Compact(findings)
}

func (s *sources) isExempt(file *ast.File, node ast.Node) bool {
	line := s.positions.Position(node.Pos()).Line
	return slices.ContainsFunc(file.Comments, func(group *ast.CommentGroup) bool {
		comment := group.List[0]
		return s.positions.Position(comment.Pos()).Line == line && strings.HasPrefix(comment.Text, exemptionPrefix)
	})
}

var (
	// takesTimeout matches the functions whose last argument is a timeout or a deadline.
	takesTimeout = regexp.MustCompile(`^time\.(After|NewTimer)$|\.(WithTimeout|DialTimeout|Set\w*Deadline|Wait\w*)$`)
	short        = regexp.MustCompile(`\btime\.(Nano|Micro|Milli)?[sS]econd\b`)
	longEnough   = regexp.MustCompile(`\btime\.(Minute|Hour)\b|\bwait\.Timeout\b|^time\.Time\{\}$|^timeout$|\(timeout\)$`)
	elapsed      = regexp.MustCompile(`\btime\.Since\(`)
)

// checkNode returns what is wrong with a piece of code, or "".
func checkNode(node ast.Node, measured map[string]bool) string {
	switch node := node.(type) {
	case *ast.CallExpr:
		name := types.ExprString(node.Fun)
		switch {
		case name == "time.Sleep" || name == "time.Tick":
			return sleeps
		case len(node.Args) == 0:
			return ""
		case name == "wait.Within" || name == "time.AfterFunc":
			return unlessLongEnough(node.Args[0], timesOut)
		case name == "time.After" || name == "time.NewTimer" || name == "context.WithTimeout":
			return unlessLongEnough(node.Args[len(node.Args)-1], timesOut)
		case takesTimeout.MatchString(name) && short.MatchString(types.ExprString(node.Args[len(node.Args)-1])):
			return timesOut
		}
	case *ast.KeyValueExpr:
		if types.ExprString(node.Key) == "Timeout" && short.MatchString(types.ExprString(node.Value)) {
			return timesOut
		}
	case *ast.ForStmt:
		if node.Cond != nil && readsClock.MatchString(types.ExprString(node.Cond)) {
			return "runs for a time: run by count, or wait for a condition with package wait"
		}
	case *ast.IfStmt:
		if !onlyReports(node.Body) {
			return checkCondition(node.Cond, measured)
		}
	}
	return ""
}

var readsClock = regexp.MustCompile(`\btime\.(Now|Since|Until)\(`)

func unlessLongEnough(duration ast.Expr, why string) string {
	if longEnough.MatchString(types.ExprString(duration)) {
		return ""
	}
	return why
}

// checkCondition finds comparisons that become true when enough time has passed.
func checkCondition(condition ast.Expr, measured map[string]bool) (why string) {
	ast.Inspect(condition, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.CallExpr:
			if types.ExprString(node.Fun) == "time.Now().After" {
				why = upperBound
			}
		case *ast.BinaryExpr:
			larger, smaller := node.X, node.Y
			switch node.Op {
			case token.LSS, token.LEQ:
				larger, smaller = smaller, larger
			case token.GTR, token.GEQ:
			default:
				return true
			}
			if text := types.ExprString(larger); measured[text] || elapsed.MatchString(text) {
				why = cmp.Or(why, unlessLongEnough(smaller, upperBound))
			}
		}
		return true
	})
	return why
}

// stopwatches returns the variables of a declaration that hold how long something took.
func stopwatches(declaration ast.Node) map[string]bool {
	measured := map[string]bool{}
	ast.Inspect(declaration, func(node ast.Node) bool {
		if assignment, ok := node.(*ast.AssignStmt); ok && len(assignment.Lhs) == len(assignment.Rhs) {
			for i, value := range assignment.Rhs {
				if elapsed.MatchString(types.ExprString(value)) {
					measured[types.ExprString(assignment.Lhs[i])] = true
				}
			}
		}
		return true
	})
	return measured
}

// onlyReports reports whether a block does nothing but call need.TooSlow, which fails no test of `make test`.
func onlyReports(block *ast.BlockStmt) bool {
	if len(block.List) != 1 {
		return false
	}
	statement, ok := block.List[0].(*ast.ExprStmt)
	return ok && strings.HasPrefix(types.ExprString(statement.X), "need.TooSlow(")
}

func TestWallTimeRules(t *testing.T) {
	const helpers = `
		func nap() { time.Sleep(time.Second) }
		func inBubble(t *testing.T, f func(*testing.T)) { synctest.Test(t, f) }
		type slow struct{}
		func (slow) Write() { time.Sleep(time.Second) }
		func BenchmarkNap(b *testing.B) { nap() }`
	for body, want := range map[string]string{
		`time.Sleep(time.Millisecond)`: sleeps,
		`nap()`:                        sleeps,
		`use(slow{})`:                  sleeps,
		`synctest.Test(t, nap); nap()`: sleeps,
		`select { case <-done: case <-time.After(5 * time.Second): }`:       timesOut,
		`context.WithTimeout(ctx, soon)`:                                    timesOut,
		`conn.SetReadDeadline(time.Now().Add(10 * time.Second))`:            timesOut,
		`node.WaitReady(30 * time.Second)`:                                  timesOut,
		`wait.Within(time.Second, ready)`:                                   timesOut,
		`use(http.Client{Timeout: 2 * time.Second})`:                        timesOut,
		`if err != nil || time.Since(began) > limit { t.Fail() }`:           upperBound,
		`if took := time.Since(began); time.Second < took { t.Fail() }`:     upperBound,
		`if time.Now().After(deadline) { t.Fail() }`:                        upperBound,
		`for end := time.Now().Add(time.Hour); time.Now().Before(end); { }`: "runs for a time",

		`synctest.Test(t, func(t *testing.T) { nap(); use(slow{}) })`:           "",
		`inBubble(t, func(t *testing.T) { nap() })`:                             "",
		`select { case <-done: case <-time.After(wait.Timeout): }`:              "",
		`conn.SetDeadline(time.Now().Add(time.Minute))`:                         "",
		`if time.Since(began) < time.Second { t.Fail() }`:                       "",
		`if time.Since(began) > time.Second { need.TooSlow(t, "so") }`:          "",
		`time.Sleep(time.Second) ` + exemptionPrefix + "it only paces a client": "",
	} {
		s := newSources()
		if err := s.parse("p", "p/p_test.go", "package p\nfunc TestIt(t *testing.T) {\n"+body+"\n}"+helpers); err != nil {
			t.Fatal(err)
		}
		got := wallTime(s)
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0], want)) {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}
