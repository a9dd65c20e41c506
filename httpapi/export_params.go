package httpapi

import "net/url"

// An export follows the rule of list_params.go, but refuses only what was meant to select keys. That excludes typos of
// versions, because version is a common cache buster.

// exportSelectors are the query parameters that select the keys of GET /v1/export.
var exportSelectors = []string{"prefix", "since"}

const adviceExport = "an export selects keys only by prefix and since; for other filters, use GET /v1/keys with values=true"

// foreignExportOptions are the other filters of GET /v1/keys.
var foreignExportOptions = []foreignOption{
	{names: "match pattern glob", advice: adviceExport, neutral: neutralEmpty, typos: true},
	{names: "start startafter startkey", advice: adviceExport, neutral: neutralEmpty, typos: true},
	{names: "end endkey rangeend", advice: adviceExport, neutral: neutralEmpty},
	{names: "separator delimiter", advice: adviceExport, neutral: neutralEmpty, typos: true},
	{names: "cursor", advice: adviceExport, neutral: neutralEmpty, typos: true},
	{names: "limit", advice: adviceExport, neutral: neutralZero, typos: true},
	{names: "db database", advice: adviceDB, neutral: neutralZero},
}

func checkExportParams(query url.Values) error {
	return paramRules{accepted: exportSelectors, foreign: foreignExportOptions}.check(withoutUnrelatedWords(query))
}
