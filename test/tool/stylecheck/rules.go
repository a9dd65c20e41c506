package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// finding is a statement or condition that breaks a rule.
type finding struct {
	pos    token.Pos
	advice string
}

const (
	mixedAdvice    = "&& and || are mixed; name a condition, or add parentheses"
	parallelAdvice = "write one assignment per statement"
)

func check(file *ast.File) (findings []finding) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if n.Op == token.LOR && (isConjunction(n.X) || isConjunction(n.Y)) {
				findings = append(findings, finding{n.OpPos, mixedAdvice})
			}
		case *ast.BlockStmt:
			findings = append(findings, checkStatements(n.List)...)
		case *ast.CaseClause:
			findings = append(findings, checkStatements(n.Body)...)
		case *ast.CommClause:
			findings = append(findings, checkStatements(n.Body)...)
		}
		return true
	})
	return findings
}

func isConjunction(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

// checkStatements leaves out the clauses of a for loop, which have room for only one statement.
func checkStatements(list []ast.Stmt) (findings []finding) {
	for _, statement := range list {
		assignment, ok := statement.(*ast.AssignStmt)
		if ok && len(assignment.Rhs) > 1 && !isSimultaneous(assignment) {
			findings = append(findings, finding{assignment.Pos(), parallelAdvice})
		}
	}
	return findings
}

// isSimultaneous reports whether a value reads the target of another, as in a swap.
func isSimultaneous(assignment *ast.AssignStmt) bool {
	for i, value := range assignment.Rhs {
		others := slices.Concat(assignment.Lhs[:i], assignment.Lhs[i+1:])
		if slices.ContainsFunc(others, func(target ast.Expr) bool { return reads(value, target) }) {
			return true
		}
	}
	return false
}

func reads(value, target ast.Expr) bool {
	for n := range ast.Preorder(value) {
		if e, ok := n.(ast.Expr); ok && types.ExprString(e) == types.ExprString(target) {
			return true
		}
	}
	return false
}
