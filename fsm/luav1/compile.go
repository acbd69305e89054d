package luav1

import (
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// Program is a compiled script.
type Program struct {
	Writes bool // false if the script declares "#!lua flags=no-writes"
	hash   string
	proto  *lua.FunctionProto
}

// Engine compiles and runs scripts, one at a time. The zero value is ready to use.
type Engine struct {
	byHash map[string]*Program
	idle   *vm
}

const maxPrograms = 4096

// Compile returns the program for source, from the cache if possible. hash is the script's SHA-1, and serves as the
// cache key.
func (e *Engine) Compile(hash, source string) (*Program, error) {
	if known := e.byHash[hash]; known != nil {
		return known, nil
	}
	compiled, err := compileScript(source)
	if err != nil {
		return nil, err
	}
	if e.byHash == nil || len(e.byHash) >= maxPrograms {
		e.byHash = map[string]*Program{}
	}
	compiled.hash, e.byHash[hash] = hash, compiled
	return compiled, nil
}

const chunkName = "user_script"

func compileScript(source string) (*Program, error) {
	p := &Program{Writes: true}
	if rest, ok := strings.CutPrefix(source, "#!"); ok {
		shebang, _, _ := strings.Cut(rest, "\n")
		if err := p.shebang(strings.TrimSpace(shebang)); err != nil {
			return nil, err
		}
		source = source[2+len(shebang):] // keep the newline of the "#!" line, so that line numbers stay the same
	}
	proto, err := compileChunk(source, chunkName)
	if err != nil {
		return nil, newError("ERR", "Error compiling script (new function): "+err.Error())
	}
	p.proto = proto
	return p, nil
}

func (p *Program) shebang(line string) error {
	words := strings.Fields(line)
	if len(words) == 0 || words[0] != "lua" {
		return newError("ERR", "Unexpected engine in script shebang: #!"+line)
	}
	for _, word := range words[1:] {
		flags, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return newError("ERR", "Unknown lua shebang option: "+word)
		}
		for _, flag := range strings.Split(flags, ",") {
			switch flag {
			case "no-writes":
				p.Writes = false
			case "", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys":
			default:
				return newError("ERR", "Unexpected flag in script shebang: "+flag)
			}
		}
	}
	return nil
}

// concatName names the global function to which "a .. b" is compiled, so that the result's memory can be counted. The
// leading space keeps scripts from writing it as an identifier.
const concatName = " concat"

func compileChunk(source, name string) (proto *lua.FunctionProto, err error) {
	defer func() { // gopher-lua's parser panics on some invalid sources
		if p := recover(); p != nil {
			err = fmt.Errorf("%s: %v", name, p)
		}
	}()
	chunk, err := parse.Parse(strings.NewReader(source), name)
	if err != nil {
		if e, ok := err.(*parse.Error); ok {
			near := fmt.Sprintf("near '%s'", e.Token)
			if e.Pos.Line == parse.EOF {
				near = "near '<eof>'"
			}
			return nil, fmt.Errorf("%s:%d: %s %s", name, max(e.Pos.Line, 1), e.Message, near)
		}
		return nil, err
	}
	countConcats(chunk)
	return lua.Compile(chunk, name)
}

// countConcats rewrites every "a .. b" within the statements to a call of the function concatName.
func countConcats(statements []ast.Stmt) {
	for _, s := range statements {
		switch s := s.(type) {
		case *ast.AssignStmt:
			rewriteAll(s.Lhs)
			rewriteAll(s.Rhs)
		case *ast.LocalAssignStmt:
			rewriteAll(s.Exprs)
		case *ast.FuncCallStmt:
			s.Expr = rewrite(s.Expr)
		case *ast.DoBlockStmt:
			countConcats(s.Stmts)
		case *ast.WhileStmt:
			s.Condition = rewrite(s.Condition)
			countConcats(s.Stmts)
		case *ast.RepeatStmt:
			s.Condition = rewrite(s.Condition)
			countConcats(s.Stmts)
		case *ast.IfStmt:
			s.Condition = rewrite(s.Condition)
			countConcats(s.Then)
			countConcats(s.Else)
		case *ast.NumberForStmt:
			s.Init, s.Limit = rewrite(s.Init), rewrite(s.Limit)
			if s.Step != nil {
				s.Step = rewrite(s.Step)
			}
			countConcats(s.Stmts)
		case *ast.GenericForStmt:
			rewriteAll(s.Exprs)
			countConcats(s.Stmts)
		case *ast.FuncDefStmt:
			countConcats(s.Func.Stmts)
		case *ast.ReturnStmt:
			rewriteAll(s.Exprs)
		}
	}
}

func rewriteAll(list []ast.Expr) {
	for i := range list {
		list[i] = rewrite(list[i])
	}
}

func rewrite(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.StringConcatOpExpr:
		name := &ast.IdentExpr{Value: concatName}
		call := &ast.FuncCallExpr{Func: name, Args: []ast.Expr{rewrite(e.Lhs), rewrite(e.Rhs)}, AdjustRet: true}
		for _, at := range []ast.PositionHolder{name, call} {
			at.SetLine(e.Line())
			at.SetLastLine(e.LastLine())
		}
		return call
	case *ast.AttrGetExpr:
		e.Object, e.Key = rewrite(e.Object), rewrite(e.Key)
	case *ast.TableExpr:
		for _, field := range e.Fields {
			if field.Key != nil {
				field.Key = rewrite(field.Key)
			}
			field.Value = rewrite(field.Value)
		}
	case *ast.FuncCallExpr:
		if e.Func != nil {
			e.Func = rewrite(e.Func)
		}
		if e.Receiver != nil {
			e.Receiver = rewrite(e.Receiver)
		}
		rewriteAll(e.Args)
	case *ast.LogicalOpExpr:
		e.Lhs, e.Rhs = rewrite(e.Lhs), rewrite(e.Rhs)
	case *ast.RelationalOpExpr:
		e.Lhs, e.Rhs = rewrite(e.Lhs), rewrite(e.Rhs)
	case *ast.ArithmeticOpExpr:
		e.Lhs, e.Rhs = rewrite(e.Lhs), rewrite(e.Rhs)
	case *ast.UnaryMinusOpExpr:
		e.Expr = rewrite(e.Expr)
	case *ast.UnaryNotOpExpr:
		e.Expr = rewrite(e.Expr)
	case *ast.UnaryLenOpExpr:
		e.Expr = rewrite(e.Expr)
	case *ast.FunctionExpr:
		countConcats(e.Stmts)
	}
	return e
}
