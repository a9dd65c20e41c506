package httpapi

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/spelling"
)

// A write must not succeed if it ignores a parameter that was meant to change its effect. So a
// parameter that its action does not read is refused if it is
//
//   - a different spelling of one that the action reads, or
//   - an option of Consul, etcd, Redis or another route, unless its value asks for nothing.
//
// All others are ignored, such as trace_id, and options such as raw or stale that concern only reads.

// foreignOption is a group of query parameters from other systems or routes, which are rejected with the same
// advice.
type foreignOption struct {
	names  string // space-separated parameter names, normalized by foldName
	advice string
	// neutral lists the values that ask for the default behavior.
	neutral []string
	// only, unless it is nil, lists the values that are refused, in lower case. It suits a name that has other uses too.
	only []string
	// typos is set if misspellings of the first name are refused too. It suits only names that no
	// unrelated word resembles: "match" is one edit from "batch".
	typos bool
	// harmlessOnKey is set if the option cannot change the write of a single key.
	harmlessOnKey bool
}

var (
	neutralFalse = []string{"false", "False", "FALSE", "f", "F", "0"}
	neutralZero  = []string{"0", ""}
)

const (
	adviceDB     = "db applies only to /v1/kv/, /v1/keys, /v1/explain/, /v1/txn, /v1/command, /v1/bulk and /v1/watch"
	adviceExists = "send If-None-Match: * to create a key, or If-Match: * to replace one, on /v1/kv/"
	adviceETag   = "send the key's ETag in If-Match to replace one version, or If-None-Match: * to create a key, on /v1/kv/"
	advicePrefix = "to delete many keys, use DELETE /v1/keys with prefix, match, start or end"
	adviceTTL    = "set ttl or ThunderDB-TTL on PUT or PATCH of /v1/kv/, or ttl on each record or operation"
)

var foreignOptions = []foreignOption{
	// Options of other routes.
	{names: "ttl ttlms ttlsec ttlseconds thunderdbttl ex px exat pxat expire expires expiry expiration expiresin expiresat expirationttl",
		advice: adviceTTL, neutral: neutralZero, typos: true},
	{names: "db database", advice: adviceDB, neutral: neutralZero, typos: true},
	{names: "dryrun", neutral: neutralFalse, typos: true,
		advice: "dry_run applies only to DELETE /v1/keys; the other dry runs are POST /v1/bulk/check, POST /v1/command/check, GET /v1/cluster/plan and GET /v1/cluster/replicas/N"},
	{names: "prefix", advice: advicePrefix, neutral: []string{""}, typos: true},
	{names: "match start end cursor rangeend", advice: advicePrefix, neutral: []string{""}},
	{names: "recurse fromkey", advice: advicePrefix, neutral: neutralFalse},
	{names: "key", advice: "put the key in the body or the path, or use /v1/kv/?key=KEY without a key in the path"},
	{names: "type", advice: "type applies only to PUT of /v1/kv/; in an import, set type on each record", neutral: []string{""}},
	{names: "thunderdbconsistency quorum", advice: "select a level with consistency, r or w",
		neutral: append([]string{"", "true", "True", "TRUE", "quorum"}, neutralFalse...)},
	{names: "force", advice: "force applies only to /v1/cluster/forget/ and /v1/cluster/recover", neutral: neutralFalse, typos: true, harmlessOnKey: true},
	{names: "ignorespace", advice: "ignore_space applies only to leave, forget, replicas and layout below /v1/cluster/", neutral: neutralFalse, typos: true, harmlessOnKey: true},
	{names: "versions", advice: "it applies only to POST " + bulkPath, neutral: neutralFalse, typos: true},
	{names: "limit keys countonly since scope", advice: "it cannot restrict a write of many keys; to select keys, use GET /v1/keys or /v1/export",
		neutral: neutralFalse, harmlessOnKey: true},

	// Options of Consul and etcd, and the conditions of Redis's SET.
	{names: "cas previndex modifyindex rev revision modrevision createrevision version etag ifmatch ifnonematch", advice: adviceETag},
	{names: "prevexist", advice: adviceExists, typos: true},
	{names: "nx xx ifexists ifnotexists", advice: adviceExists, neutral: neutralFalse},
	{names: "prevvalue", advice: "compare the value in a condition of POST /v1/txn", typos: true},
	{names: "acquire release",
		advice: "there are no sessions; on /v1/kv/, take a lock with If-None-Match: * and a ttl, and release it with DELETE and If-Match"},
	{names: "recursive dir", advice: "there are no directories; " + advicePrefix, neutral: neutralFalse},
	{names: "lease", advice: "there are no leases; " + adviceTTL, neutral: neutralZero},
	{names: "refresh ignorevalue", advice: "to change only the ttl, send PATCH with ttl and no body to /v1/kv/", neutral: neutralFalse},
	{names: "ignorelease keepttl", advice: "to keep the ttl, send SET with KEEPTTL to POST /v1/command", neutral: neutralFalse},
	{names: "prevkv", advice: "to get the previous value, put a get before the write in POST /v1/txn", neutral: neutralFalse},
	{names: "value", advice: "send the value as the request body"},
	{names: "flags contenttype", advice: "the only metadata of a value is its Content-Type header", neutral: neutralZero},
	{names: "dc datacenter", advice: "send the request to a node of the cluster that should store it", neutral: []string{""}},
	{names: "ns namespace partition", advice: "separate keys with db or a key prefix", neutral: []string{"", "default"}},
}

// checkWriteParams returns an error if a write has an unsupported query parameter that is unsafe to ignore.
// accepted lists the parameters that the handler supports.
func checkWriteParams(r *http.Request, to *route, query url.Values, accepted []string) error {
	if to.hasKey {
		// withQueryKey has moved the parameter into the path, unless that had a key already.
		inPath := strings.TrimPrefix(r.URL.Path, to.prefix)
		query["key"] = slices.DeleteFunc(query["key"], func(key string) bool { return key == inPath })
	}
	return paramRules{accepted: accepted, foreign: foreignOptions, onKey: to.hasKey}.check(query)
}

// paramRules says which query parameters a request may have.
type paramRules struct {
	accepted []string
	foreign  []foreignOption
	onKey    bool // The request writes a single key.
	// typosFrom is the length of the shortest accepted name whose typos are refused.
	typosFrom int
}

// check refuses misspellings of the accepted parameters, and the foreign options.
func (p paramRules) check(query url.Values) error {
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if slices.Contains(p.accepted, name) || len(query[name]) == 0 {
			continue
		}
		if err := p.checkUnread(name, query[name]); err != nil {
			return err
		}
	}
	return nil
}

// checkUnread checks a parameter that is not among the accepted ones.
func (p paramRules) checkUnread(name string, values []string) error {
	folded := foldName(name)
	for _, ours := range p.accepted {
		isTypo := len(ours) >= p.typosFrom && spelling.IsTypo(folded, foldName(ours))
		if folded == foldName(ours) || isTypo {
			return invalid("unknown parameter %.64q; did you mean %q?", name, ours)
		}
	}
	for _, option := range p.foreign {
		harmless := (p.onKey && option.harmlessOnKey) || option.isNeutral(values)
		if !harmless && option.matches(folded) {
			return invalid("parameter %.64q is not supported here: %s", name, option.advice)
		}
	}
	return nil
}

func (o *foreignOption) matches(folded string) bool {
	for name := range strings.SplitSeq(o.names, " ") {
		if name == folded {
			return true
		}
	}
	first, _, _ := strings.Cut(o.names, " ")
	return o.typos && spelling.IsTypo(folded, first)
}

func (o *foreignOption) isNeutral(values []string) bool {
	if o.only != nil {
		return !slices.ContainsFunc(values, func(value string) bool { return slices.Contains(o.only, strings.ToLower(value)) })
	}
	return !slices.ContainsFunc(values, func(value string) bool { return !slices.Contains(o.neutral, value) })
}

var nameSeparators = strings.NewReplacer("_", "", "-", "", " ", "", "[]", "")

// foldName removes the differences between dry_run, dry-run and DryRun. It leaves cache busters such
// as _r distinct from r.
func foldName(name string) string {
	name = strings.ToLower(name)
	if joined := nameSeparators.Replace(name); len(joined) > 1 {
		return joined
	}
	return name
}
