package ingest

import (
	"fmt"
	"strings"
)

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
