package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

// What options and ETags mean for a node, and what its errors mean for a client.

// settings returns what options ask for.
func settings(opts []client.Option) (s client.Settings) {
	for _, opt := range opts {
		opt(&s)
	}
	return s
}

// apply gives an operation and its session what the options ask for.
func apply(session *service.Session, op *kv.Op, s *client.Settings) (err error) {
	op.ContentType = cmp.Or(op.ContentType, s.ContentType)
	if s.TTL != nil {
		if op.Verb != kv.Put && op.Verb != kv.Update {
			return validate.Invalid("a TTL does not apply to %s", op.Verb)
		}
		if op.Expires, err = session.Expiry(s.TTL.String()); err != nil {
			return err
		}
	}
	if op.Verb.IsWrite() {
		session.Needs.Write, err = need(s.WriteReplicas, s.Consistency)
	} else {
		session.Needs.Read, err = need(s.ReadReplicas, s.Consistency)
	}
	if err == nil {
		op.If, err = precondition(s)
	}
	return err
}

// need returns the kv.Op.Need for a count of replicas or, if that is nil, a consistency level.
func need(count *int, level client.Consistency) (int, error) {
	switch n, known := service.NeedOf(cmp.Or(level, client.Quorum)); {
	case count != nil && *count < 1:
		return 0, validate.Invalid("%d replicas, want at least 1", *count)
	case count != nil:
		return *count, nil
	case known:
		return n, nil
	}
	return 0, validate.Invalid("unknown consistency level %q", level)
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
