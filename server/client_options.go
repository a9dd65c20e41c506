package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// What options and ETags mean for a node, and what its errors mean for a client.

// settings returns what options ask for.
func settings(opts []client.Option) (s client.Settings) {
	for _, opt := range opts {
		opt(&s)
	}
	return s
}

// ask has op ask for what s says, and checks it as the HTTP API does: what this process
// stores, others read by HTTP.
func (c *Client) ask(op *kv.Op, s *client.Settings, n *node.Node) error {
	if len(op.Key) == 0 || len(op.Key) > maxKey {
		return fmt.Errorf("%w: the key has %d bytes, want 1 to %d", client.ErrBadRequest, len(op.Key), maxKey)
	}
	if len(op.Value) > c.maxValue {
		return fmt.Errorf("%w: the value has %d bytes, the limit is %d", client.ErrTooLarge, len(op.Value), c.maxValue)
	}
	if len(s.ContentType) > maxContentType || !httpguts.ValidHeaderFieldValue(s.ContentType) {
		return fmt.Errorf("%w: invalid content type %q", client.ErrBadRequest, s.ContentType)
	}
	op.ContentType = s.ContentType
	if s.TTL != nil {
		if *s.TTL <= 0 || op.Verb != kv.Put && op.Verb != kv.Update {
			return fmt.Errorf("%w: invalid TTL %s for %s: want a positive TTL on a put or update", client.ErrBadRequest, *s.TTL, op.Verb)
		}
		op.Expires = n.Now().Add(max(*s.TTL, time.Millisecond)).UnixMilli()
	}
	var err error
	if op.Need, err = need(op.Verb, s); err == nil {
		op.If, err = precondition(s)
	}
	return err
}

// maxContentType is how long a stored media type may be, in bytes.
const maxContentType = 255

// need returns how many replicas must take part.
func need(verb kv.Verb, s *client.Settings) (int, error) {
	count := s.ReadReplicas
	if verb.IsWrite() {
		count = s.WriteReplicas
	}
	switch {
	case count != nil && *count < 1:
		return 0, fmt.Errorf("%w: %d replicas, want at least 1", client.ErrBadRequest, *count)
	case count != nil:
		return *count, nil
	case s.Consistency == client.One:
		return 1, nil
	case s.Consistency == client.All:
		return kv.All, nil
	case s.Consistency == client.Quorum || s.Consistency == "":
		return 0, nil
	}
	return 0, fmt.Errorf("%w: unknown consistency level %q", client.ErrBadRequest, s.Consistency)
}

// precondition returns the precondition that options ask for, nil where there is none.
func precondition(s *client.Settings) (*kv.Condition, error) {
	if s.IfMatch == nil && s.IfNoneMatch == nil {
		return nil, nil
	}
	c := &kv.Condition{Matches: s.IfMatch != nil}
	var err, noneErr error
	c.Match, c.MatchAny, err = versions(s.IfMatch)
	c.NoneMatch, c.NoneMatchAny, noneErr = versions(s.IfNoneMatch)
	return c, errors.Join(err, noneErr)
}

// versions returns the versions that ETags stand for, or any for "*". One that no version
// has matches nothing.
func versions(etags []string) (found []kv.Version, any bool, err error) {
	for _, tag := range etags {
		text, quoted := strings.CutPrefix(tag, `"`)
		text, ends := strings.CutSuffix(text, `"`)
		switch v, err := kv.ParseVersion(text); {
		case tag == "*":
			any = true
		case !quoted || !ends:
			return nil, false, fmt.Errorf("%w: ETag %q must be in double quotes", client.ErrBadRequest, tag)
		case err == nil:
			found = append(found, v)
		}
	}
	return found, any, nil
}

func etag(v kv.Version) string { return `"` + v.String() + `"` }

// selects judges the condition of a read by what was found.
func selects(c *kv.Condition, e *kv.Entry) error {
	if match := (kv.Condition{Match: c.Match, Matches: c.Matches, MatchAny: c.MatchAny}); !match.Holds(e, 0) {
		return client.ErrPrecondition
	}
	if !c.Holds(e, 0) {
		return client.ErrNotModified
	}
	return nil
}

// told returns an error of the node as a client has it: the one of package client that HTTP
// would answer with, and client.ErrUnclear as well where a write may have been done. acked
// says that a replica has done it.
func told(ctx context.Context, err error, write, acked bool) error {
	means, unclear := httpapi.Meaning(err, acked)
	err = fault{err, means}
	if end := ctx.Err(); end != nil {
		err = fmt.Errorf("%w: %w", end, err)
	}
	if write && unclear {
		err = fmt.Errorf("%w: %w", client.ErrUnclear, err)
	}
	return err
}

// fault reads as an error of the node, and is the one of package client that it means.
type fault struct {
	error
	means error
}

func (f fault) Unwrap() error { return f.means }
