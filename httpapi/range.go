package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// parseDB reads a database number.
func parseDB(text string) (namespace.ID, error) {
	db, err := strconv.ParseUint(text, 10, 8)
	if err != nil || db >= namespace.Databases {
		return 0, invalid("db %q: want a number from 0 to %d", text, namespace.Databases-1)
	}
	return namespace.ID(db), nil
}

// parseRange reads which keys a request on /v1/keys selects, and checks that the client may list them.
func parseRange(query url.Values, by *auth.Grant) (node.ListRequest, error) {
	req := node.ListRequest{
		Prefix: []byte(query.Get("prefix")), Start: []byte(query.Get("start")), End: []byte(query.Get("end")),
		Cursor: query.Get("cursor"),
	}
	if len(req.End) > 0 && bytes.Compare(req.Start, req.End) > 0 {
		return req, invalid("start %q sorts after end %q", req.Start, req.End)
	}
	allowed, asked := kv.PrefixRange(by.Prefix), kv.Range{Start: req.Start, End: req.End}
	if both := asked.Intersect(allowed); bytes.Equal(both.Start, asked.Start) && bytes.Equal(both.End, asked.End) {
		return req, by.Check(auth.Read)
	}
	return req, by.CheckListing(req.Prefix)
}

// parseDeletion is strict, because a misspelled parameter would delete more than intended.
func parseDeletion(u *url.URL, by *auth.Grant) (req node.ListRequest, dryRun bool, err error) {
	query, err := parseQuery(u)
	if err != nil {
		return req, false, err
	}
	if req, err = parseRange(query, by); err != nil {
		return req, false, err
	}
	known := []string{"prefix", "start", "end", "cursor", "dry_run"}
	for name, values := range query {
		if !slices.Contains(known, name) || len(values) > 1 {
			return req, false, invalid("unknown or repeated parameter %q: want %s", name, strings.Join(known, ", "))
		}
	}
	if query.Get("prefix")+query.Get("start")+query.Get("end") == "" {
		return req, false, invalid("prefix, start or end is required; to delete all keys, use start=%%00 or FLUSHDB")
	}
	dryRun, err = parseSwitch(query, "dry_run")
	return req, dryRun, err
}

// deleteKeys serves DELETE /v1/keys. It works for a third of the request timeout, and then returns a
// cursor for the rest.
func (s *Server) deleteKeys(w http.ResponseWriter, r *http.Request) error {
	req, dryRun, err := parseDeletion(r.URL, grantOf(w))
	if err != nil {
		return err
	}
	req.Limit = pageDefault
	ctx := s.deadline(r)
	defer ctx.End()
	deadline, _ := ctx.Deadline()
	stop := time.Now().Add(time.Until(deadline) / 3)
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	for doc := (client.Deletion{DryRun: dryRun}); ; {
		page, err := s.list(ctx, &kept, req)
		doc.Count += int64(len(page.Entries))
		if err == nil && !dryRun {
			err = s.deleteListed(ctx, page.Entries)
		}
		if wrote := !dryRun && doc.Count > 0; err != nil {
			return failure{err: err, write: wrote, acked: wrote, until: until(ctx)}
		}
		if req.Cursor = page.Cursor; page.Complete || time.Now().After(stop) {
			doc.Cursor, doc.Complete = page.Cursor, page.Complete
			return s.writeJSON(w, doc)
		}
	}
}

func (s *Server) deleteListed(ctx context.Context, keys []node.Listed) (err error) {
	ops := make([]kv.Op, len(keys))
	for i := range keys {
		ops[i].Verb, ops[i].Key = kv.Delete, namespace.ID(0).Key(keys[i].Key)
	}
	for _, reply := range s.node.DoAll(ctx, ops) {
		err = cmp.Or(err, reply.Err)
	}
	return err
}
