package doccheck

import (
	"go/scanner"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var firstCell = regexp.MustCompile(`(?m)^\|[^|]*`)

// Each code span in a table's first column must be part of a string in the product's source. An
// ellipsis stands for a variable part.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	t.Parallel()
	page := readFile(t, "docs/operate/troubleshoot.md")
	quotes := codeSpan.FindAllString(strings.Join(firstCell.FindAllString(page, -1), ""), -1)
	if len(quotes) == 0 {
		t.Fatal("the page quotes no messages")
	}
	var messages []string
	for name, source := range readFiles(t, repository, ".go") {
		if !strings.HasSuffix(name, "_test.go") {
			messages = append(messages, stringLiterals(source)...)
		}
	}
	for _, quote := range quotes {
		pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.Trim(quote, "`")), "…", ".*")
		if !slices.ContainsFunc(messages, regexp.MustCompile(pattern).MatchString) {
			t.Errorf("docs/operate/troubleshoot.md quotes %s, which is in no message", quote)
		}
	}
}

// stringLiterals returns the strings in Go source, joining those that are concatenated with +.
func stringLiterals(source string) (literals []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	var joined string
	for _, tok, text := s.Scan(); tok != token.EOF; _, tok, text = s.Scan() {
		if tok == token.STRING {
			part, _ := strconv.Unquote(text) // the source compiles
			joined += part
		} else if tok != token.ADD && joined != "" {
			literals, joined = append(literals, joined), ""
		}
	}
	return literals
}
