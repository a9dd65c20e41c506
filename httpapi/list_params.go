package httpapi

import (
	"maps"
	"net/url"
	"slices"

	"github.com/thunderdb/thunderdb/node"
)

// A listing follows the rule of write_params.go. It refuses misspellings, and the options of Consul, etcd, S3 and Redis
// that would select other keys or another order. It ignores the rest, such as recurse, keys or stale.

// listParams are the query parameters of GET /v1/keys.
var listParams = append(slices.Clone(spellCheckedListParams), "reverse", "count")

// spellCheckedListParams are refused in any other spelling. Variants of reverse are refused only if they are not false.
var spellCheckedListParams = []string{"db", "prefix", "match", "start", "end", "cursor", "limit", "sort", "values", "separator"}

// unrelatedWords are one edit from a parameter, but more likely to be a caller's own labels.
var unrelatedWords = []string{"port", "batch", "patch", "watch"}

// listTyposFrom excludes db and end, which are one edit from too many words, such as rnd and env.
const listTyposFrom = 4

const (
	adviceReverse   = "list keys in descending order with reverse=true"
	adviceDirection = "reverse=true alone selects descending order, and keys are always sorted by name"
)

// orderNames are the options with which other systems select an order.
const orderNames = "order sortorder direction orderby sortby sorttarget"

var (
	neutralEmpty      = []string{""}
	neutralAscending  = []string{"", "asc", "ASC", "ascend", "ASCEND", "ascending", "none", "NONE", "key", "KEY"}
	neutralDescending = []string{"", "desc", "DESC", "descend", "DESCEND", "descending", "key", "KEY"}
)

var foreignListOptions = []foreignOption{
	{names: "reverse reversed desc descend descending", advice: adviceReverse, neutral: neutralFalse, typos: true},
	{names: "offset skip marker continuationtoken pagetoken nexttoken", advice: "continue with the cursor of the previous page", neutral: neutralZero},
	{names: "page", advice: "continue with the cursor of the previous page", neutral: []string{"", "0", "1"}},
	{names: "startafter startkey endkey rangeend after before", advice: "select keys with prefix, start or end", neutral: neutralEmpty},
	{names: "fromkey", advice: "select keys with prefix, start or end", neutral: neutralFalse},
	{names: "maxkeys maxresults pagesize perpage", advice: "set the size of a page with limit", neutral: neutralZero},
	{names: "count", advice: "set the size of a page with limit, or count keys with count=true", neutral: []string{"0"}},
	{names: "countonly", advice: "count keys with count=true", neutral: neutralFalse},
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

// listOptionsByOrder adds the options that ask for another order than a listing has.
var listOptionsByOrder = map[node.Order][]foreignOption{
	node.ByPartition: slices.Concat(foreignListOptions, []foreignOption{
		{names: orderNames, advice: adviceReverse, neutral: neutralAscending},
		{names: "sorted order sortorder direction orderby sortby", advice: "sort keys with sort=true",
			neutral: append([]string{"", "none", "NONE"}, neutralFalse...)},
	}),
	node.ByKey: slices.Concat(foreignListOptions, []foreignOption{
		{names: orderNames, advice: adviceReverse, neutral: neutralAscending},
	}),
	node.ByKeyDescending: slices.Concat(foreignListOptions, []foreignOption{
		{names: orderNames, advice: adviceDirection, neutral: neutralDescending},
	}),
}

func checkListParams(query url.Values, order node.Order) error {
	checked := withoutUnrelatedWords(query)
	checked.Del("reverse")
	rules := paramRules{accepted: spellCheckedListParams, foreign: listOptionsByOrder[order], typosFrom: listTyposFrom}
	return rules.check(checked)
}

func withoutUnrelatedWords(query url.Values) url.Values {
	related := maps.Clone(query)
	maps.DeleteFunc(related, func(name string, _ []string) bool { return slices.Contains(unrelatedWords, name) })
	return related
}
