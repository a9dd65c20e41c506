package ingest

import (
	"fmt"
	"strings"
)

// QuoteNames lists the first of some names, for a message.
func QuoteNames(names []string) string {
	const most = 30
	var quoted []string
	for _, name := range names[:min(most, len(names))] {
		quoted = append(quoted, fmt.Sprintf("%.64q", name))
	}
	if len(names) > most {
		quoted = append(quoted, "...")
	}
	return strings.Join(quoted, ", ")
}
