package httpapi

import (
	"maps"
	"net/url"
	"slices"
)

// A listing follows the rule of write_params.go. It refuses misspellings, and the options of Consul, etcd, S3 and Redis
// that would select other keys or another order. It ignores the rest, such as recurse, keys or stale.

// listParams are the query parameters of GET /v1/keys.
var listParams = []string{"db", "prefix", "match", "start", "end", "cursor", "limit", "sort", "values", "separator"}

// unrelatedWords are one edit from a parameter, but more likely to be a caller's own labels.
var unrelatedWords = []string{"port", "batch", "patch", "watch"}

// listTyposFrom excludes db and end, which are one edit from too many words, such as rnd and env.
const listTyposFrom = 4

const adviceNewest = "keys sort only in ascending order; to list the newest first, see docs/use/http.md#the-newest-entries"

var (
	neutralEmpty     = []string{""}
	neutralAscending = []string{"", "asc", "ASC", "ascend", "ASCEND", "ascending", "none", "NONE", "key", "KEY"}
)

var foreignListOptions = []foreignOption{
	{names: "reverse reversed desc descend descending", advice: adviceNewest, neutral: neutralFalse},
	{names: "order sortorder direction orderby sortby sorttarget", advice: adviceNewest, neutral: neutralAscending},
	{names: "offset skip marker continuationtoken pagetoken nexttoken", advice: "continue with the cursor of the previous page", neutral: neutralZero},
	{names: "page", advice: "continue with the cursor of the previous page", neutral: []string{"", "0", "1"}},
	{names: "startafter startkey endkey rangeend after before", advice: "select keys with prefix, start or end", neutral: neutralEmpty},
	{names: "fromkey", advice: "select keys with prefix, start or end", neutral: neutralFalse},
	{names: "maxkeys maxresults pagesize perpage count", advice: "set the size of a page with limit", neutral: neutralZero},
	{names: "countonly", advice: "count keys with DELETE /v1/keys and dry_run=true", neutral: neutralFalse},
	{names: "delimiter", advice: "list one level with separator", neutral: neutralEmpty, typos: true},
	{names: "pattern glob filter", advice: "filter keys with match", neutral: neutralEmpty},
	{names: "type", advice: "filter the listed keys by their type, or use SCAN with TYPE",
		only: []string{"string", "hash", "list", "set", "zset", "stream"}},
	{names: "revision minmodrevision maxmodrevision mincreaterevision maxcreaterevision since",
		advice: "a listing has only current keys; for changes, use /v1/watch or /v1/export", neutral: neutralZero},
	{names: "database", advice: "select a database with db", neutral: neutralZero},
	{names: "dc datacenter", advice: "send the request to a node of the cluster that stores the keys", neutral: neutralEmpty},
	{names: "ns namespace partition", advice: "separate keys with db or a key prefix", neutral: []string{"", "default"}},
}

// unsortedListOptions adds the options that ask for ascending order, which only a sorted listing has.
var unsortedListOptions = append(slices.Clone(foreignListOptions), foreignOption{
	names: "sorted order sortorder direction orderby sortby", advice: "sort keys with sort=true",
	neutral: append([]string{"", "none", "NONE"}, neutralFalse...),
})

func checkListParams(query url.Values, sorted bool) error {
	rules := paramRules{accepted: listParams, foreign: unsortedListOptions, typosFrom: listTyposFrom}
	if sorted {
		rules.foreign = foreignListOptions
	}
	return rules.check(withoutUnrelatedWords(query))
}

func withoutUnrelatedWords(query url.Values) url.Values {
	related := maps.Clone(query)
	maps.DeleteFunc(related, func(name string, _ []string) bool { return slices.Contains(unrelatedWords, name) })
	return related
}
