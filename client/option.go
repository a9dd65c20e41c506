package client

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Option changes one request.
type Option func(*Settings)

// Settings is what the options of one request ask for; a nil or empty field asks for
// nothing. Programs set them by options. It is for clients of other kinds, such as that of
// package server.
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
}

// Consistency is how many replicas of a key must take part in a request.
type Consistency string

// The consistencies. A cluster takes Quorum unless told otherwise.
const (
	One    Consistency = "one" // promises no freshness
	Quorum Consistency = "quorum"
	All    Consistency = "all"
)

// WithConsistency is for Get, Head, Put, Add, Append, Delete, Batch and Import.
func WithConsistency(level Consistency) Option {
	return func(s *Settings) { s.Consistency = level }
}

// ReadReplicas is how many replicas must answer what a request reads, whatever
// WithConsistency says. [ErrBadRequest] is returned where a key has fewer.
func ReadReplicas(n int) Option { return func(s *Settings) { s.ReadReplicas = &n } }

// WriteReplicas is how many replicas must acknowledge what a request writes,
// whatever WithConsistency says. [ErrBadRequest] is returned where a key has
// fewer.
func WriteReplicas(n int) Option { return func(s *Settings) { s.WriteReplicas = &n } }

// TTL makes what a Put, Add or Append leaves expire after d, which must be above 0.
func TTL(d time.Duration) Option { return func(s *Settings) { s.TTL = &d } }

// ContentType is the media type that a Put stores with the value, and that a
// Get gives back; without it, application/octet-stream.
func ContentType(mediaType string) Option {
	return func(s *Settings) { s.ContentType = mediaType }
}

// IfMatch makes a request depend on the key having one of these ETags, or with
// "*" any value: otherwise [ErrPrecondition] is returned and nothing done.
func IfMatch(etags ...string) Option {
	return func(s *Settings) { s.IfMatch = append([]string{}, etags...) }
}

// IfNoneMatch makes a request depend on the key having none of these ETags, or
// with "*" no value at all: otherwise a write returns [ErrPrecondition], and a
// read [ErrNotModified].
func IfNoneMatch(etags ...string) Option {
	return func(s *Settings) { s.IfNoneMatch = append([]string{}, etags...) }
}

// KeepVersions has an Import with IfNoneMatch("*") store records under their own Version, and so with
// their old ETags, where the cluster knows nothing of their keys. It needs the right admin.
// [Client.Changes] since a later time does not have such records.
func KeepVersions() Option { return func(s *Settings) { s.KeepVersions = true } }

// keyRequest returns a request about one key.
func keyRequest(method, key string, opts []Option) *request {
	r := &request{method: method, path: "/v1/kv/"}
	r.setKey(key)
	r.ask(opts)
	return r
}

func settingsOf(opts []Option) (s Settings) {
	for _, opt := range opts {
		opt(&s)
	}
	return s
}

// ask has a request say what its options ask for.
func (r *request) ask(opts []Option) {
	if len(opts) == 0 {
		return
	}
	s := settingsOf(opts)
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
