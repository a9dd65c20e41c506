package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/errclass"
)

// This file translates client options and ETags into node operations, and node errors into client errors.

// settings collects opts into a client.Settings.
func settings(opts []client.Option) (s client.Settings) {
	for _, opt := range opts {
		opt(&s)
	}
	return s
}

// apply sets the content type, expiry and precondition of op, and the session's consistency level, from s.
func apply(session *service.Session, op *kv.Op, s *client.Settings) (err error) {
	op.ContentType = cmp.Or(op.ContentType, s.ContentType)
	if s.TTL != nil {
		if err := service.CheckTakesTTL(op.Verb); err != nil {
			return err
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

// precondition converts the IfMatch and IfNoneMatch options to a condition, or returns nil if neither is set.
func precondition(s *client.Settings) (*kv.Condition, error) {
	if s.IfMatch == nil && s.IfNoneMatch == nil {
		return nil, nil
	}
	c := &kv.Condition{Matches: s.IfMatch != nil}
	var err, noneErr error
	c.Match, c.MatchAny, err = versions(s.IfMatch, true)
	c.NoneMatch, c.NoneMatchAny, noneErr = versions(s.IfNoneMatch, false)
	return c, errors.Join(err, noneErr)
}

// versions parses ETags as the HTTP API does, and sets any if one of them is "*". Other text in quotes matches nothing.
func versions(etags []string, strong bool) (found []kv.Version, any bool, err error) {
	hasTag := slices.ContainsFunc(etags, func(tag string) bool { return tag != "" })
	for _, tag := range etags {
		parsed, isStar, err := service.ParseETags([]string{tag}, strong)
		isQuoted := len(tag) >= 2 && strings.HasPrefix(tag, `"`) && strings.HasSuffix(tag, `"`)
		isGap := tag == "" && hasTag
		if err != nil && !isQuoted && !isGap {
			return nil, false, fmt.Errorf("%w: ETag %q must be in double quotes", client.ErrBadRequest, tag)
		}
		found = append(found, parsed...)
		any = any || isStar
	}
	return found, any, nil
}

// checkReadCondition evaluates a read's precondition against the entry that was read.
func checkReadCondition(c *kv.Condition, e *kv.Entry) error {
	if match := (kv.Condition{Match: c.Match, Matches: c.Matches, MatchAny: c.MatchAny}); !match.Holds(e, 0) {
		return client.ErrPrecondition
	}
	if !c.Holds(e, 0) {
		return client.ErrNotModified
	}
	return nil
}

// clientError wraps a node's error so that it matches the sentinel that the HTTP client would return. It also
// matches client.ErrUnclear if a write may have been applied. acked is true if a replica acknowledged the write.
func clientError(ctx context.Context, err error, write, acked bool) error {
	means, unclear := httpapi.Meaning(err, acked)
	err = fault{error: err, means: means, unclear: write && unclear}
	if end := ctx.Err(); end != nil {
		err = fmt.Errorf("%w: %w", end, err)
	}
	if write && unclear {
		err = fmt.Errorf("%w: %w", client.ErrUnclear, err)
	}
	return err
}

// fault has the text of a node's error, but unwraps to the corresponding sentinel of package client.
type fault struct {
	error
	means   error
	unclear bool // The write may have been applied.
}

func (f fault) Error() string {
	if f.unclear {
		return errclass.UnknownOutcome(shorten.Error(f.error))
	}
	return shorten.Error(f.error)
}

func (f fault) Unwrap() error { return f.means }
