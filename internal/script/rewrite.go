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
// file has the statements, rewrite_expr.go the expressions. It reports errors by panicking.
type rewriter struct {
	line, depth   int
	cost, maxCost int
	locals        []string // in scope
	fn            *functionScope
	closures      int // function expressions so far
}

type functionScope struct {
	constants            map[string]bool
	usesArg, usesVarargs bool
}

func (r *rewriter) charge(cost int) {
	if r.cost += cost; r.cost > r.maxCost {
		panic("the script is too complex; pass data in ARGV")
	}
}

// enter descends into a node, and returns the line to pass to leave.
func (r *rewriter) enter(n ast.PositionHolder) (outer int) {
	outer, r.line = r.line, cmp.Or(n.Line(), r.line)
	if r.depth++; r.depth > maxSyntaxDepth {
		panic("chunk has too many syntax levels")
	}
	if len(r.locals) > maxLocals {
		panic("too many local variables")
	}
	r.charge(r.depth + len(r.locals))
	return outer
}

func (r *rewriter) leave(outer int) { r.depth, r.line = r.depth-1, outer }

// at gives a new node the current line.
func at[N ast.PositionHolder](r *rewriter, n N) N {
	n.SetLine(r.line)
	n.SetLastLine(r.line)
	return n
}

// block rewrites statements in a new scope that starts with the given variables.
func (r *rewriter) block(stmts []ast.Stmt, variables ...string) []ast.Stmt {
	outer := len(r.locals)
	r.locals = append(r.locals, variables...)
	stmts = r.statements(stmts)
	r.locals = r.locals[:outer]
	return stmts
}

func (r *rewriter) statements(stmts []ast.Stmt) (out []ast.Stmt) {
	for _, s := range stmts {
		outer := r.enter(s)
		// The parser sets the last line only for "local function f", whose body can refer to f.
		if local, ok := s.(*ast.LocalAssignStmt); ok && local.LastLine() != 0 {
			out = append(out, r.declare(local.Names))
			r.locals = append(r.locals, local.Names...)
			s = &ast.AssignStmt{Lhs: []ast.Expr{r.variable(local.Names[0])}, Rhs: local.Exprs}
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
		stmt = r.declare(s.Names, r.values(s.Exprs...)...)
		r.locals = append(r.locals, s.Names...)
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
		s.Condition, s.Then, s.Else = r.condition(s.Condition), r.block(s.Then), r.block(s.Else)
	case *ast.ReturnStmt:
		s.Exprs = r.values(s.Exprs...)
	case *ast.WhileStmt, *ast.RepeatStmt, *ast.NumberForStmt, *ast.GenericForStmt:
		return r.loop(s)
	case *ast.GotoStmt, *ast.LabelStmt:
		panic("Lua 5.1 has no goto")
	}
	return stmt
}

func (r *rewriter) loop(stmt ast.Stmt) ast.Stmt {
	closures := r.closures
	switch s := stmt.(type) {
	case *ast.WhileStmt:
		s.Condition, s.Stmts = r.condition(s.Condition), r.block(s.Stmts)
	case *ast.RepeatStmt:
		outer := len(r.locals)
		s.Stmts = r.statements(s.Stmts)
		s.Condition = r.condition(s.Condition)
		r.locals = r.locals[:outer]
	case *ast.NumberForStmt:
		s.Init, s.Limit, s.Step = r.loopBound(s.Init, "initial value"), r.loopBound(s.Limit, "limit"), r.loopBound(s.Step, "step")
		s.Stmts = r.block(s.Stmts, s.Name)
	case *ast.GenericForStmt:
		// Only a call makes the compiler initialize all three control variables.
		all := r.operator("identity", r.values(s.Exprs...)...)
		all.AdjustRet = false
		s.Exprs, s.Stmts = []ast.Expr{all}, r.block(s.Stmts, s.Names...)
	}
	if closures == r.closures {
		return stmt
	}
	// A break does not close the upvalues of inner blocks. Leaving a block with a captured variable does.
	const guard = "(guard)"
	capture := &ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: []ast.Stmt{&ast.ReturnStmt{Exprs: []ast.Expr{r.variable(guard)}}}}
	return r.scope(r.declare([]string{guard}, capture), stmt)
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

// declare returns a local statement with an explicit value for each name; see rewriter.values.
func (r *rewriter) declare(names []string, values ...ast.Expr) ast.Stmt {
	if len(values) == 0 || !multiValued(values[len(values)-1]) {
		for len(values) < len(names) {
			values = append(values, r.placeholder("nil"))
		}
	}
	return at(r, &ast.LocalAssignStmt{Names: names, Exprs: values})
}

// assignment evaluates everything into temporaries first. The compiler would overwrite a local
// variable while it is still needed, as in a, b = b, a.
func (r *rewriter) assignment(targets, values []ast.Expr) ast.Stmt {
	var loads, stores []ast.Stmt
	var names []string
	for i, target := range targets {
		name := fmt.Sprintf("(value %d)", i)
		value := r.variable(name)
		var store ast.Stmt
		switch t := target.(type) {
		case *ast.AttrGetExpr:
			object, key := name+"object", name+"key"
			loads = append(loads, r.declare([]string{object, key}, r.values(t.Object, t.Key)...))
			store = &ast.FuncCallStmt{Expr: r.operator("set", r.variable(object), r.variable(key), value)}
		case *ast.IdentExpr:
			if r.charge(len(r.locals)); slices.Contains(r.locals, t.Value) {
				store = &ast.AssignStmt{Lhs: []ast.Expr{t}, Rhs: []ast.Expr{value}}
			} else {
				store = &ast.FuncCallStmt{Expr: r.operator("setglobal", r.text(t.Value), value)}
			}
		}
		r.charge(len(targets))
		names, stores = append(names, name), append(stores, at(r, store))
	}
	slices.Reverse(stores)
	return r.scope(append(append(loads, r.declare(names, r.values(values...)...)), stores...)...)
}
