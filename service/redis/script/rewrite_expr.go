package script

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// fieldsPerCall bounds the registers that a table constructor needs.
const fieldsPerCall = 12

// constant accounts for a constant, which the compiler looks up by linear search.
func (r *rewriter) constant(value string) {
	r.fn.constants[value] = true
	r.charge(len(r.fn.constants))
}

func (r *rewriter) text(s string) ast.Expr {
	r.constant(s)
	return at(r, &ast.StringExpr{Value: unalias(s)})
}

func (r *rewriter) placeholder(name string) ast.Expr { return r.text(placeholderPrefix + name) }

// operator returns a call of one of the operators, with one result.
func (r *rewriter) operator(name string, args ...ast.Expr) *ast.FuncCallExpr {
	return at(r, &ast.FuncCallExpr{Func: r.placeholder(name), Args: args, AdjustRet: true})
}

func multiValued(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

// single limits an expression to one value.
func single(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		e.AdjustRet = true
	case *ast.Comma3Expr:
		e.AdjustRet = true
	}
	return e
}

// values rewrites a list. One that does not fit into the registers becomes a call with all its values.
func (r *rewriter) values(list ...ast.Expr) []ast.Expr {
	if len(list) <= 2 || r.fn.registers+len(list) <= temporaryRegisters {
		return r.each(list)
	}
	fields := make([]*ast.Field, len(list))
	for i, e := range list {
		fields[i] = &ast.Field{Value: e}
	}
	return []ast.Expr{r.chain(fields, true)}
}

// each rewrites a list in place. It loads nil as a constant, because the compiler merges
// consecutive LOADNIL instructions even if a jump lands between them.
func (r *rewriter) each(list []ast.Expr) []ast.Expr {
	fn := r.fn
	registers := r.fn.registers
	defer func() { fn.registers = registers }()
	for i, e := range list {
		fn.registers = registers + 2 + i // with a function, and its object or shape
		if _, isNil := e.(*ast.NilExpr); isNil {
			list[i] = r.placeholder("nil")
		} else {
			list[i] = r.expr(e)
		}
	}
	return list
}

// condition hides constants from the compiler, whose jump optimization mishandles them.
func (r *rewriter) condition(e ast.Expr) ast.Expr {
	if _, constant := e.(ast.ConstExpr); constant {
		return r.operator("identity", r.values(e)...)
	}
	return r.expr(e)
}

func (r *rewriter) expr(expr ast.Expr) ast.Expr {
	defer r.leave(r.enter(expr))
	switch e := expr.(type) {
	case *ast.NilExpr:
		return r.condition(e)
	case *ast.NumberExpr:
		return r.number(e)
	case *ast.StringExpr:
		e.Value = unalias(e.Value)
		r.constant(e.Value)
	case *ast.IdentExpr:
		r.constant(e.Value)
		r.fn.usesArg = r.fn.usesArg || e.Value == "arg"
		return r.variable(e.Value)
	case *ast.Comma3Expr:
		r.fn.usesVarargs = true
	case *ast.AttrGetExpr:
		_, named := e.Key.(*ast.StringExpr)
		e.Object = r.expr(e.Object)
		e.Key = r.expr(e.Key)
		if !named {
			return r.operator("get", e.Object, e.Key)
		}
	case *ast.TableExpr:
		return r.chain(e.Fields, false)
	case *ast.FuncCallExpr:
		if e.Func != nil {
			e.Func = r.expr(e.Func)
		} else {
			e.Receiver = r.expr(e.Receiver)
			e.Method = unalias(e.Method)
			r.constant(e.Method)
		}
		e.Args = r.values(e.Args...)
	case *ast.LogicalOpExpr:
		e.Lhs = r.condition(e.Lhs)
		e.Rhs = r.condition(e.Rhs)
	case *ast.RelationalOpExpr:
		both := r.values(e.Lhs, e.Rhs)
		e.Lhs = both[0]
		e.Rhs = both[1]
	case *ast.StringConcatOpExpr:
		return r.concatenation(e)
	case *ast.ArithmeticOpExpr:
		e.Lhs = r.expr(e.Lhs)
		e.Rhs = r.expr(e.Rhs)
		if e.Operator == "%" {
			return r.operator("mod", e.Lhs, e.Rhs)
		}
	case *ast.UnaryMinusOpExpr:
		e.Expr = r.expr(e.Expr)
	case *ast.UnaryNotOpExpr:
		e.Expr = r.condition(e.Expr)
	case *ast.UnaryLenOpExpr:
		return r.operator("len", r.expr(e.Expr))
	case *ast.FunctionExpr:
		return r.function(e)
	}
	return expr
}

// number normalizes a literal, which the compiler parses by Go's rules.
func (r *rewriter) number(e *ast.NumberExpr) ast.Expr {
	n, ok := parseNumber(e.Value)
	if !ok {
		panic(fmt.Sprintf("malformed number near '%.80s'", e.Value))
	}
	e.Value = strconv.FormatFloat(n, 'g', -1, 64)
	r.constant(e.Value)
	return e
}

func (r *rewriter) concatenation(e *ast.StringConcatOpExpr) ast.Expr {
	var parts []ast.Expr
	var last ast.Expr
	for ; e != nil; e, _ = last.(*ast.StringConcatOpExpr) {
		parts = append(parts, e.Lhs)
		last = e.Rhs
	}
	return r.operator("concat", r.values(append(parts, single(last))...)...)
}

// chain returns a chain of calls that builds a table, or returns the fields as a list; see tableBuilder.
func (r *rewriter) chain(fields []*ast.Field, list bool) ast.Expr {
	chain := r.placeholder("table")
	perCall := min(max((variableRegisters-r.fn.registers)/6, 1), fieldsPerCall)
	for calls := 0; ; calls++ {
		if perCall < fieldsPerCall {
			r.charge(calls) // bounds the compiler's recursion
		}
		var shape []byte
		var args []ast.Expr
		for ; len(fields) > 0 && len(shape) < perCall; fields = fields[1:] {
			switch f := fields[0]; {
			case f.Key != nil:
				shape = append(shape, keyedField)
				args = append(args, f.Key, single(f.Value))
			case len(fields) > 1:
				shape = append(shape, listField)
				args = append(args, single(f.Value))
			default:
				args = append(args, f.Value)
			}
		}
		if len(fields) > 0 {
			shape = append(shape, moreFields)
		} else if list {
			shape = append(shape, noTable)
		}
		args = slices.Insert(r.each(args), 0, r.text(string(shape)))
		chain = at(r, &ast.FuncCallExpr{Func: chain, Args: args, AdjustRet: !list || len(fields) > 0})
		if len(fields) == 0 {
			return chain
		}
	}
}

func (r *rewriter) function(e *ast.FunctionExpr) ast.Expr {
	const functionCost = 20_000 // the compiler preallocates about 16 KiB
	r.charge(functionCost)
	outer := r.fn
	variables := e.ParList.Names
	r.fn = &functionScope{constants: map[string]bool{}}
	if e.ParList.HasVargs {
		variables = append(slices.Clip(variables), "arg")
	}
	e.Stmts = r.block(e.Stmts, variables...)
	if e.ParList.HasVargs && r.fn.usesArg && !r.fn.usesVarargs {
		e.Stmts = slices.Insert(e.Stmts, 0, r.localStatement([]string{"arg"}, r.operator("arg", &ast.Comma3Expr{})))
	}
	outer.usesArg = outer.usesArg || r.fn.usesArg
	r.fn = outer
	r.closures++
	return r.operator("closure", e)
}
