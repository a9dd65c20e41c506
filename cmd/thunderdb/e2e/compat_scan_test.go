package e2e

import (
	"regexp"
	"strings"
)

var quotedString = regexp.MustCompile(`"([^"]*)"`)

// scan returns the keys of all pages of a SCAN. It alternates between two nodes.
func (r *rowRun) scan(options []string) stepOutput {
	var keys []string
	cursor := "0"
	for page := 0; page == 0 || cursor != "0"; page++ {
		out := r.redis(page%2, append([]string{"SCAN", cursor}, options...))
		if out.failed {
			return out
		}
		items := quotedString.FindAllStringSubmatch(out.text, -1)
		cursor = items[0][1]
		for _, item := range items[1:] {
			keys = append(keys, item[1])
		}
	}
	return stepOutput{text: strings.Join(keys, " ")}
}
