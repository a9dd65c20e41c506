package script

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// Lua allows 200 variables in 250 registers. gopher-lua has 200 registers, and rewritten code needs
// more of them. So the rewriter estimates those in use. When few are left, it spills further variables
// into a table of their block, and passes long lists in parts; see rewriter.chain.

// The registers that may be in use after a declaration, and after a temporary one or a list.
const variableRegisters, temporaryRegisters = 150, 170

// local is a variable in scope.
type local struct {
	name  string
	table string // the variable that it is spilled into, or ""
}

// scoped calls f in a new scope that starts with the given variables.
func (r *rewriter) scoped(f func(), variables ...string) {
	locals := len(r.locals)
	registers := r.fn.registers
	spill := r.spill
	r.spill = ""
	r.add("", variables...)
	f()
	r.locals = r.locals[:locals]
	r.fn.registers = registers
	r.spill = spill
}

func (r *rewriter) add(table string, names ...string) {
	for _, name := range names {
		r.locals = append(r.locals, local{name, table})
		if table == "" {
			r.fn.registers++
		}
	}
}

// find returns the position of a variable in r.locals, or -1 for a global.
func (r *rewriter) find(name string) int {
	for i, l := range slices.Backward(r.locals) {
		if l.name == name {
			return i
		}
	}
	return -1
}

func (r *rewriter) identifier(name string) ast.Expr { return at(r, &ast.IdentExpr{Value: name}) }

func (r *rewriter) integer(n int) ast.Expr {
	return r.number(at(r, &ast.NumberExpr{Value: strconv.Itoa(n)}))
}

// variable returns the expression that reads a variable.
func (r *rewriter) variable(name string) ast.Expr {
	switch i := r.find(name); {
	case i < 0:
		return r.identifier(unalias(name))
	case r.locals[i].table != "":
		return r.operator("get", r.identifier(r.locals[i].table), r.integer(i))
	}
	return r.identifier(name)
}

// store returns the statement that assigns a variable.
func (r *rewriter) store(name string, value ast.Expr) ast.Stmt {
	r.charge(len(r.locals))
	switch i := r.find(name); {
	case i < 0:
		return r.perform("setglobal", r.text(name), value)
	case r.locals[i].table != "":
		return r.perform("set", r.identifier(r.locals[i].table), r.integer(i), value)
	}
	return at(r, &ast.AssignStmt{Lhs: []ast.Expr{r.identifier(name)}, Rhs: []ast.Expr{value}})
}

func (r *rewriter) perform(operator string, args ...ast.Expr) ast.Stmt {
	return at(r, &ast.FuncCallStmt{Expr: r.operator(operator, args...)})
}

// declare adds variables to the scope, and returns the statement that initializes them.
func (r *rewriter) declare(maxRegisters int, names []string, values ...ast.Expr) ast.Stmt {
	if r.fn.registers+len(names) <= maxRegisters {
		r.add("", names...)
		return r.localStatement(names, values...)
	}
	args := append([]ast.Expr{r.placeholder("nil"), r.integer(len(r.locals)), r.integer(len(names))}, values...)
	if r.spill != "" {
		r.add(r.spill, names...)
		args[0] = r.identifier(r.spill)
		return r.perform("spill", args...)
	}
	r.spill = fmt.Sprintf("(spill %d)", len(r.locals))
	r.add(r.spill, names...)
	r.fn.registers++
	return r.localStatement([]string{r.spill}, r.operator("spill", args...))
}

// localStatement has an explicit value for each name; see rewriter.each.
func (r *rewriter) localStatement(names []string, values ...ast.Expr) ast.Stmt {
	if len(values) == 0 || !multiValued(values[len(values)-1]) {
		for len(values) < len(names) {
			values = append(values, r.placeholder("nil"))
		}
	}
	return at(r, &ast.LocalAssignStmt{Names: names, Exprs: values})
}
