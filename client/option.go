package client

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Option configures one request.
type Option func(*Settings)

// Settings is the result of applying options; zero fields are unset. It is exported for other
// client implementations, such as the one in package server. Applications use [Option] values.
type Settings struct {
	Consistency   Consistency
	ReadReplicas  *int
	WriteReplicas *int
	TTL           *time.Duration
	ContentType   string
	IfMatch       []string
	IfNoneMatch   []string
	KeepVersions  bool
	CSVLayout     CSVLayout
	ImportDryRun  bool
}

// Consistency is how many replicas of a key must take part in a request.
type Consistency string

// Consistency levels. The default is Quorum, a majority of the replicas.
const (
	One    Consistency = "one" // reads may be stale
	Quorum Consistency = "quorum"
	All    Consistency = "all"
)

// WithConsistency sets the consistency level of a Get, Head, Put, Renew, Add, Append, Delete, Batch
// or Import.
func WithConsistency(level Consistency) Option {
	return func(s *Settings) { s.Consistency = level }
}

// ReadReplicas sets how many replicas must answer a read, overriding [WithConsistency]. The
// request fails with [ErrBadRequest] if the key has fewer replicas.
func ReadReplicas(n int) Option { return func(s *Settings) { s.ReadReplicas = &n } }

// WriteReplicas sets how many replicas must acknowledge a write, overriding [WithConsistency].
// The request fails with [ErrBadRequest] if the key has fewer replicas.
func WriteReplicas(n int) Option { return func(s *Settings) { s.WriteReplicas = &n } }

// TTL makes the key of a Put, Add or Append expire after d, which must be positive. In a Batch
// of puts, it applies to those that have no TTL of their own.
func TTL(d time.Duration) Option { return func(s *Settings) { s.TTL = &d } }

// ContentType sets the media type that Put stores and Get returns. The default is
// application/octet-stream.
func ContentType(mediaType string) Option {
	return func(s *Settings) { s.ContentType = mediaType }
}

// IfMatch requires the key to have one of the ETags, or with "*" to exist. Otherwise the
// request does nothing and returns [ErrPrecondition]. Use it for compare-and-swap.
// Like [IfNoneMatch], it also accepts the Version of a [Record] or [Replica].
func IfMatch(etags ...string) Option {
	return func(s *Settings) { s.IfMatch = quoteVersions(etags) }
}

// IfNoneMatch requires the key to have none of the ETags, or with "*" not to exist. Otherwise
// a write returns [ErrPrecondition] and a read returns [ErrNotModified]. Without ETags it always
// holds, so a write that must only create the key needs IfNoneMatch("*").
func IfNoneMatch(etags ...string) Option {
	return func(s *Settings) { s.IfNoneMatch = quoteVersions(etags) }
}

var bareVersion = regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{16}$`)

// quoteVersions returns a copy in which versions have become ETags. Other text stays as it is, for the node to reject.
func quoteVersions(etags []string) []string {
	quoted := make([]string, len(etags))
	for i, etag := range etags {
		quoted[i] = bareVersion.ReplaceAllString(etag, `"$0"`)
	}
	return quoted
}

// KeepVersions makes Import preserve each record's Version, and so its ETag, if the cluster
// has no trace of the key. It requires IfNoneMatch("*") and the admin permission. Because
// their versions are old, such records do not appear in an incremental [Client.Changes].
func KeepVersions() Option { return func(s *Settings) { s.KeepVersions = true } }

// ImportDryRun makes Import store nothing. It reports the records that are malformed, above a limit or
// not permitted, and counts the others as stored.
func ImportDryRun() Option { return func(s *Settings) { s.ImportDryRun = true } }

// keyRequest builds a request for /v1/kv/{key}.
func keyRequest(method, key string, opts []Option) *request {
	r := &request{method: method, path: "/v1/kv/", key: key}
	if len(opts) > 0 {
		r.applySettings(withKeyConditions(settingsOf(opts)))
	}
	r.setKey(key) // This comes last, because applySettings replaces the query.
	return r
}

// withKeyConditions rewrites the lists of ETags that a header cannot express: an empty one, and "*" beside others.
func withKeyConditions(s Settings) Settings {
	if s.IfMatch != nil && len(s.IfMatch) == 0 {
		s.IfMatch = []string{`""`} // No version has this tag.
	}
	if len(s.IfNoneMatch) == 0 {
		s.IfNoneMatch = nil
	}
	if slices.Contains(s.IfMatch, "*") {
		s.IfMatch = []string{"*"}
	}
	if slices.Contains(s.IfNoneMatch, "*") {
		s.IfNoneMatch = []string{"*"}
	}
	return s
}

func settingsOf(opts []Option) (s Settings) {
	for _, opt := range opts {
		opt(&s)
	}
	return s
}

// applyOptions sets the request's headers and query from opts.
func (r *request) applyOptions(opts []Option) {
	if len(opts) > 0 {
		r.applySettings(settingsOf(opts))
	}
}

func (r *request) applySettings(s Settings) {
	r.header = make(http.Header)
	set := func(name, value string, asked bool) {
		if asked {
			r.header.Set(name, value)
		}
	}
	set("ThunderDB-Consistency", string(s.Consistency), s.Consistency != "")
	set("Content-Type", s.ContentType, s.ContentType != "")
	set("If-Match", strings.Join(s.IfMatch, ", "), s.IfMatch != nil)
	set("If-None-Match", strings.Join(s.IfNoneMatch, ", "), s.IfNoneMatch != nil)
	if s.TTL != nil {
		r.header.Set("ThunderDB-TTL", s.TTL.String())
	}
	r.conditional = s.IfMatch != nil || s.IfNoneMatch != nil
	query := make(url.Values)
	for name, n := range map[string]*int{"r": s.ReadReplicas, "w": s.WriteReplicas} {
		if n != nil {
			query.Set(name, strconv.Itoa(*n))
		}
	}
	if s.KeepVersions {
		query.Set("versions", "true")
	}
	r.query = query.Encode()
}
