package httpapi

import "net/url"

// An export follows the rule of list_params.go, but refuses only what was meant to select or reverse keys. That excludes
// typos of versions, because version is a common cache buster.

// exportSelectors are the query parameters that select the keys of GET /v1/export.
var exportSelectors = []string{"prefix", "since"}

const adviceExport = "an export selects keys only by prefix and since; for other filters, use GET /v1/keys with values=true"

// foreignExportOptions are the other filters of GET /v1/keys. Their neutral values ask for all keys.
var foreignExportOptions = []foreignOption{
	{names: "match pattern glob", advice: adviceExport, neutral: []string{"", "*"}},
	{names: "start startafter startkey", advice: adviceExport, neutral: neutralEmpty},
	{names: "end endkey rangeend", advice: adviceExport, neutral: neutralEmpty},
	{names: "separator delimiter", advice: adviceExport, neutral: neutralEmpty},
	{names: "cursor", advice: adviceExport, neutral: neutralZero},
	{names: "limit", advice: adviceExport, neutral: []string{"", "0", "-1"}},
	{names: "reverse", advice: "an export is unsorted; use GET /v1/keys with reverse=true and values=true", neutral: neutralFalse},
	{names: "db database", advice: adviceDB, neutral: neutralZero},
}

func checkExportParams(query url.Values) error {
	return paramRules{accepted: exportSelectors, foreign: foreignExportOptions}.check(withoutUnrelatedWords(query))
}
