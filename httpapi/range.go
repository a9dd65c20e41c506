package httpapi

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// keyRange describes the keys that a request to /v1/keys selects.
type keyRange struct {
	node.ListRequest
	pattern []byte // a glob pattern, or empty to match all keys
}

// filter removes the keys that do not match the pattern.
func (k *keyRange) filter(page *node.Page) {
	if len(k.pattern) > 0 {
		page.Entries = slices.DeleteFunc(page.Entries, func(e node.Listed) bool { return !glob.Match(k.pattern, e.Key) })
	}
}

// parseRange reads a keyRange, and checks that the client may list it.
func (s *Server) parseRange(query url.Values, by *auth.Grant) (keyRange, error) {
	db, err := parseDatabase(query)
	req := keyRange{pattern: []byte(query.Get("match")), ListRequest: node.ListRequest{
		Prefix: []byte(query.Get("prefix")), Start: []byte(query.Get("start")), End: []byte(query.Get("end")),
		Cursor: query.Get("cursor"), DB: int(db),
	}}
	if err != nil {
		return req, err
	}
	if err := service.CheckBounds(&req.ListRequest); err != nil {
		return req, err
	}
	if literal := glob.Prefix(req.pattern); bytes.HasPrefix(literal, req.Prefix) {
		req.Prefix = literal
	}
	return req, service.CheckRange(by, &req.ListRequest)
}

// deletionParams are the query parameters of DELETE /v1/keys.
var deletionParams = []string{"db", "prefix", "match", "start", "end", "cursor", "dry_run", "w", "consistency"}

// parseDeletion parses the query of DELETE /v1/keys. It rejects unknown parameters, because ignoring a misspelled
// one would delete more than intended.
func (s *Server) parseDeletion(u *url.URL, by *auth.Grant) (req keyRange, dryRun bool, err error) {
	query, err := parseQuery(u)
	if err != nil {
		return req, false, err
	}
	if req, err = s.parseRange(query, by); err != nil {
		return req, false, err
	}
	for name := range query {
		if !slices.Contains(deletionParams, name) {
			return req, false, invalid("unknown parameter %q: want %s", name, strings.Join(deletionParams, ", "))
		}
	}
	if err := checkSelectors(query); err != nil {
		return req, false, err
	}
	dryRun, err = parseSwitch(query, "dry_run")
	return req, dryRun, err
}

// checkSelectors returns an error unless a deletion has a parameter that selects keys, and none of those is empty. An
// empty one is what an unset variable gives, and would set no limit.
func checkSelectors(query url.Values) error {
	const adviceAll = "to delete all keys, use start=%00 or FLUSHDB"
	selectors := []string{"prefix", "match", "start", "end"}
	for _, name := range selectors {
		if query.Has(name) && query.Get(name) == "" {
			return invalid("%s is empty; if it should set no limit, omit it; %s", name, adviceAll)
		}
	}
	if !slices.ContainsFunc(selectors, query.Has) {
		return invalid("prefix, match, start or end is required; %s", adviceAll)
	}
	return nil
}

// checkNoBody returns an error if a deletion has a body, because ignoring a dry_run or a bound there would delete more
// than intended.
func (s *Server) checkNoBody(r *http.Request) error {
	size := r.ContentLength
	if size < 0 { // Some clients and proxies send even an empty body in chunks.
		var err error
		size, err = io.Copy(io.Discard, io.LimitReader(r.Body, 1))
		if err != nil {
			return s.bodyError(err, int(size))
		}
	}
	if size > 0 {
		return invalid("DELETE /v1/keys takes no body; its parameters belong in the URL, where curl -G puts those of -d")
	}
	return nil
}

// deleteKeys serves DELETE /v1/keys. It works for a third of the request timeout, and then returns a
// cursor for the rest.
func (s *Server) deleteKeys(w http.ResponseWriter, r *http.Request) error {
	req, dryRun, err := s.parseDeletion(r.URL, grantOf(w))
	if err != nil {
		return err
	}
	if err := s.checkNoBody(r); err != nil {
		return err
	}
	needs, err := requestNeeds(r)
	if err != nil {
		return err
	}
	req.Limit = service.PageKeys
	session := s.open(w, r, new(room))
	defer session.Close()
	session.Needs = needs
	stop := lastPageStart(time.Until(session.Deadline()))
	var doc client.Deletion
	if dryRun {
		doc, err = req.deletePages(session, stop, true)
	} else {
		doc, err = req.deleteAndLog(session, stop)
	}
	if err != nil {
		return err
	}
	return s.writeJSON(w, doc)
}

// lastPageStart returns when a deletion or a count stops taking further pages, if its request has some time left.
func lastPageStart(left time.Duration) time.Time { return time.Now().Add(left / 3) }

func (k *keyRange) deleteAndLog(session *service.Session, stop time.Time) (client.Deletion, error) {
	deletion := service.NewRangeDeletion(session, &k.ListRequest)
	deletion.Note("match", string(k.pattern))
	if err := deletion.Begin(); err != nil {
		return client.Deletion{}, err
	}
	doc, err := k.deletePages(session, stop, false)
	deletion.End(err, "keys", doc.Count, "complete", doc.Complete)
	return doc, err
}

// deletePages deletes or counts keys until stop, and advances the cursor.
func (k *keyRange) deletePages(session *service.Session, stop time.Time, dryRun bool) (client.Deletion, error) {
	doc := client.Deletion{DryRun: dryRun}
	for {
		page, err := session.ListInAnyOrder(k.ListRequest)
		k.filter(&page)
		doc.Count += int64(len(page.Entries))
		if err == nil && !dryRun {
			err = session.DeleteListed(&page)
		}
		if err != nil {
			wrote := !dryRun && doc.Count > 0
			return doc, failure{err: err, write: wrote, acked: wrote, until: latestTimestamp(session.Deadline())}
		}
		k.Cursor = page.Cursor
		if page.Complete || time.Now().After(stop) {
			doc.Cursor = page.Cursor
			doc.Complete = page.Complete
			return doc, nil
		}
	}
}
