package script

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/yuin/gopher-lua/ast"
)

const (
	maxSyntaxDepth = 1000
	maxLocals      = 1000 // in all enclosing functions together
)

// rewriter transforms a syntax tree so that gopher-lua runs it correctly and under the meter. This
// file has the statements, rewrite_expr.go the expressions, and rewrite_scope.go the variables. It
// reports errors by panicking.
type rewriter struct {
	line, depth   int
	cost, maxCost int
	locals        []local // in scope
	spill         string  // the table of the current block, if it has one
	fn            *functionScope
	closures      int // function expressions so far
}

type functionScope struct {
	constants            map[string]bool
	registers            int // about how many are in use
	usesArg, usesVarargs bool
}

func (r *rewriter) charge(cost int) {
	r.cost += cost
	if r.cost > r.maxCost {
		panic("the script is too complex; pass data in ARGV")
	}
}

// enter descends into a node, and returns the line to pass to leave.
func (r *rewriter) enter(n ast.PositionHolder) (outer int) {
	outer = r.line
	r.line = cmp.Or(n.Line(), r.line)
	r.depth++
	if r.depth > maxSyntaxDepth {
		panic("chunk has too many syntax levels")
	}
	if len(r.locals) > maxLocals {
		panic("too many local variables")
	}
	r.charge(r.depth + len(r.locals))
	return outer
}

func (r *rewriter) leave(outer int) {
	r.depth--
	r.line = outer
}

// at gives a new node the current line.
func at[N ast.PositionHolder](r *rewriter, n N) N {
	n.SetLine(r.line)
	n.SetLastLine(r.line)
	return n
}

// block rewrites statements in a new scope that starts with the given variables.
func (r *rewriter) block(stmts []ast.Stmt, variables ...string) []ast.Stmt {
	r.scoped(func() { stmts = r.statements(stmts) }, variables...)
	return stmts
}

func (r *rewriter) statements(stmts []ast.Stmt) (out []ast.Stmt) {
	for _, s := range stmts {
		outer := r.enter(s)
		// The parser sets the last line only for "local function f", whose body can refer to f.
		if local, ok := s.(*ast.LocalAssignStmt); ok && local.LastLine() != 0 {
			out = append(out, r.declare(variableRegisters, local.Names))
			s = &ast.AssignStmt{Lhs: []ast.Expr{r.identifier(local.Names[0])}, Rhs: local.Exprs}
		}
		out = append(out, r.statement(s))
		r.leave(outer)
	}
	return out
}

func (r *rewriter) statement(stmt ast.Stmt) ast.Stmt {
	switch s := stmt.(type) {
	case *ast.AssignStmt:
		return r.assignment(s.Lhs, s.Rhs)
	case *ast.LocalAssignStmt:
		return r.declare(variableRegisters, s.Names, r.values(s.Exprs...)...)
	case *ast.FuncDefStmt:
		target := s.Name.Func
		if target == nil {
			target = &ast.AttrGetExpr{Object: s.Name.Receiver, Key: r.text(s.Name.Method)}
			s.Func.ParList.Names = slices.Insert(s.Func.ParList.Names, 0, "self")
		}
		return r.assignment([]ast.Expr{target}, []ast.Expr{s.Func})
	case *ast.FuncCallStmt:
		s.Expr = r.expr(s.Expr)
	case *ast.DoBlockStmt:
		s.Stmts = r.block(s.Stmts)
	case *ast.IfStmt:
		s.Condition = r.condition(s.Condition)
		s.Then = r.block(s.Then)
		s.Else = r.block(s.Else)
	case *ast.ReturnStmt:
		s.Exprs = r.values(s.Exprs...)
	case *ast.WhileStmt, *ast.RepeatStmt, *ast.NumberForStmt, *ast.GenericForStmt:
		return r.loop(s)
	case *ast.LabelStmt:
		panic("Lua 5.1 has no goto")
	}
	return stmt
}

func (r *rewriter) loop(stmt ast.Stmt) ast.Stmt {
	const hidden = 4 // the control variables and the guard
	closures := r.closures
	r.fn.registers += hidden
	defer func() { r.fn.registers -= hidden }()
	switch s := stmt.(type) {
	case *ast.WhileStmt:
		s.Condition = r.condition(s.Condition)
		s.Stmts = r.block(s.Stmts)
	case *ast.RepeatStmt:
		r.scoped(func() {
			s.Stmts = r.statements(s.Stmts)
			s.Condition = r.condition(s.Condition)
		})
	case *ast.NumberForStmt:
		s.Init = r.loopBound(s.Init, "initial value")
		s.Limit = r.loopBound(s.Limit, "limit")
		s.Step = r.loopBound(s.Step, "step")
		s.Stmts = r.block(s.Stmts, s.Name)
	case *ast.GenericForStmt:
		// Only a call makes the compiler initialize all three control variables.
		all := r.operator("identity", r.values(s.Exprs...)...)
		all.AdjustRet = false
		s.Exprs = []ast.Expr{all}
		s.Stmts = r.block(s.Stmts, s.Names...)
	}
	if closures == r.closures {
		return stmt
	}
	// A break does not close the upvalues of inner blocks. Leaving a block with a captured variable does.
	const guard = "(guard)"
	capture := &ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: []ast.Stmt{&ast.ReturnStmt{Exprs: []ast.Expr{r.identifier(guard)}}}}
	return r.scope(r.localStatement([]string{guard}, capture), stmt)
}

func (r *rewriter) loopBound(e ast.Expr, what string) ast.Expr {
	switch e.(type) {
	case nil:
		return nil
	case *ast.NumberExpr:
		return r.expr(e)
	}
	return r.operator("bound", r.expr(e), r.text(what))
}

func (r *rewriter) scope(stmts ...ast.Stmt) ast.Stmt { return at(r, &ast.DoBlockStmt{Stmts: stmts}) }

// assignment evaluates everything into temporaries first. The compiler would overwrite a local
// variable while it is still needed, as in a, b = b, a.
func (r *rewriter) assignment(targets, values []ast.Expr) ast.Stmt {
	var loads, stores []ast.Stmt
	r.scoped(func() {
		names := make([]string, len(targets))
		for i, target := range targets {
			names[i] = fmt.Sprintf("(value %d)", i)
			if t, ok := target.(*ast.AttrGetExpr); ok {
				loads = append(loads, r.declare(temporaryRegisters, []string{names[i] + "object", names[i] + "key"}, r.values(t.Object, t.Key)...))
			}
			r.charge(len(targets))
		}
		loads = append(loads, r.declare(temporaryRegisters, names, r.values(values...)...))
		for i, name := range slices.Backward(names) {
			if t, ok := targets[i].(*ast.IdentExpr); ok {
				stores = append(stores, r.store(t.Value, r.variable(name)))
			} else {
				stores = append(stores, r.perform("set", r.variable(name+"object"), r.variable(name+"key"), r.variable(name)))
			}
		}
	})
	return r.scope(append(loads, stores...)...)
}
