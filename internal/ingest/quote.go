package ingest

import (
	"fmt"
	"regexp"
	"strings"
)

// plainName has no limit on its length, which would take milliseconds to compile at each start of the program.
var plainName = regexp.MustCompile(`^[\pL\d_ $@.-]+$`)

// IsPlainName reports whether a name is short, and needs no escaping in a template or a shell's single quotes.
func IsPlainName(name string) bool {
	const mostBytes = 80
	return len(name) <= mostBytes && plainName.MatchString(name)
}

// QuoteNames lists the first of count names, for a message.
func QuoteNames(count int, name func(int) string) string {
	const most = 30
	var names []string
	for i := range min(most, count) {
		names = append(names, fmt.Sprintf("%.64q", name(i)))
	}
	if count > most {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}

func quoteAll(names []string) string {
	return QuoteNames(len(names), func(i int) string { return names[i] })
}
