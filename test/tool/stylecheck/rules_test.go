package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestOnlyPackedStatementsAreReported(t *testing.T) {
	t.Parallel()
	for statement, want := range map[string]string{
		"x = a || b && c":                         mixedAdvice,
		"x = a && b || c || d":                    mixedAdvice,
		"x = a || (b && c)":                       "",
		"x = (a || b) && c":                       "",
		"a, b = 1, 2":                             parallelAdvice,
		"a, b = a+1, b+1":                         parallelAdvice,
		"switch { case x: a, b := 1, 2 }":         parallelAdvice,
		"select { default: a, b = 1, 2 }":         parallelAdvice,
		"s[i], s[j] = s[j], s[i]":                 "",
		"a, b = f()":                              "",
		"for i, j := 0, 9; i < j; i, j = 1, 2 {}": "",
	} {
		source := &fstest.MapFile{Data: []byte("package p\nfunc f() {\n" + statement + "\n}\n")}
		findings, err := checkTree(fstest.MapFS{"p/p.go": source, "p/p_test.go": source})
		if err != nil {
			t.Fatal(err)
		}
		place, got, _ := strings.Cut(strings.Join(findings, "\n"), ": ")
		if got != want {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
		if got != "" && !strings.HasPrefix(place, "p/p.go:3:") {
			t.Errorf("%s is reported at %s", statement, place)
		}
	}
}
