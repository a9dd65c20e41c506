package httpapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/clientmem"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Keys of a page of GET /v1/keys.
const (
	pageDefault = 1000
	pageMax     = 10_000
)

// listKeys serves GET /v1/keys.
func (s *Server) listKeys(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	req, err := parseRange(query, grantOf(w))
	if err != nil {
		return err
	}
	if req.Limit, err = parseCount(query, "limit", pageDefault, pageMax); err != nil {
		return err
	}
	sorted, err := parseSwitch(query, "sort")
	if err != nil {
		return err
	}
	if sorted || !query.Has("sort") && (query.Has("start") || query.Has("end")) {
		req.Order = node.ByKey
	}
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	page, err := s.list(httpconn.Context(r), &kept, req)
	if err != nil {
		return err
	}
	doc := client.KeyPage{
		Keys: make([]client.KeyInfo, len(page.Entries)), Cursor: page.Cursor, Complete: page.Complete,
		Sorted: req.Order == node.ByKey,
	}
	for i := range page.Entries {
		e := &page.Entries[i]
		info := client.KeyInfo{ETag: etag(e.Version), Size: e.Size}
		if t := collection.TypeOf(e.ContentType); t != collection.String {
			info.Type = t.String()
		}
		if e.Expires != 0 {
			expires := expiryTime(e.Expires)
			info.Expires = &expires
		}
		info.Key, info.KeyB64 = textOrBytes(e.Key)
		doc.Keys[i] = info
	}
	return s.writeJSON(w, doc)
}

const (
	// pageBytes is how large a page of a listing is at most, about.
	pageBytes = 1 << 20
	// listCopies is how often a page is in memory while a node makes it: as two replicas
	// have answered, and merged.
	listCopies = 3
	// listedBytes is about what an entry takes as JSON beside its key and value.
	listedBytes = 150
)

// list returns a page of a listing, within the time of one operation, and takes room for
// it, which replaces what was kept before.
func (s *Server) list(ctx context.Context, kept *room, req node.ListRequest) (node.Page, error) {
	req.Bytes = min(pageBytes, max(clientmem.Small, int(s.memory.Size()/32)))
	s.memory.Free(kept)
	for {
		page, err := s.makePage(ctx, req)
		if err != nil {
			return page, err
		}
		size := 0
		for i := range page.Entries {
			size += len(page.Entries[i].Key) + len(page.Entries[i].Value) + listedBytes
		}
		if size > clientmem.Small {
			size *= listCopies
		}
		if s.fits(kept, size) {
			return page, nil
		}
		page = node.Page{} // it is let go, and made again when there is room
		if err := s.afford(ctx, kept, size); err != nil {
			return page, err
		}
	}
}

// makePage has the node make a page. Only so many are made at once, for nobody knows
// before how large they will be.
func (s *Server) makePage(ctx context.Context, req node.ListRequest) (node.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeouts.Request)
	defer cancel()
	taken, err := s.reading.take(ctx, int64(listCopies*req.Bytes))
	if err != nil {
		return node.Page{}, err
	}
	defer s.reading.end(taken)
	return s.node.List(ctx, req)
}

const (
	// exportPage is how many entries an export asks for at a time. It is as many as a node
	// examines for it: where only some are wanted, what is found beyond a page is thrown away.
	exportPage = 10_000
	// sinceOverlap is how much older than what is asked for the changes of an export may be.
	// A write is stamped before it is there: by up to the time of an operation, and by
	// another node's clock.
	sinceOverlap = 10 * time.Minute
)

// export serves GET /v1/export. An export that cannot go on breaks the
// connection, so that what came of it is not taken for all. A proxy may hide the break, so
// clients can also ask for an end marker.
func (s *Server) export(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	prefix := []byte(query.Get("prefix"))
	if err := grantOf(w).CheckListing(prefix); err != nil {
		return err
	}
	req := node.ListRequest{DB: node.AllDatabases, Prefix: prefix, Limit: exportPage, Values: true, Retain: true}
	if req.Since, err = parseSince(query); err != nil {
		return err
	}
	if req.Since != 0 {
		req.Previous = req.Since + sinceOverlap.Milliseconds()
	}
	versions, err := parseSwitch(query, "versions")
	if err != nil {
		return err
	}
	st := s.newStream(w, valueNDJSON)
	w.Header()[headerBegan] = []string{s.now().UTC().Format(expiresFormat)}
	marked := r.Header.Get(headerEnd) == "true"
	var heartbeat func() error
	if marked {
		w.Header()[headerEnd] = valueTrue
		heartbeat = s.heartbeat(w, st)
	}
	err = s.visitAll(r, req, heartbeat, func(e *node.Listed) error {
		line, err := appendRecord(st.line, e, versions)
		if err != nil {
			s.logger.Error("export stopped at a value that cannot be decoded; delete or overwrite it", "key", string(e.Key), "error", err)
			return err
		}
		return st.writeLine(line)
	})
	if err == nil && marked {
		_, err = st.out.WriteString(`{"done":true}` + "\n")
	}
	if err != nil {
		return err
	}
	return st.out.Flush()
}

// parseSince returns from when on an export has all changes, in Unix milliseconds, and 0 where it
// has the live entries.
func parseSince(query url.Values) (int64, error) {
	given, ok := query["since"]
	if !ok {
		return 0, nil
	}
	text, err := alike("since is given twice", given)
	if err != nil {
		return 0, err
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return 0, invalid("since=%q: want an RFC 3339 timestamp, such as ThunderDB-Began of an earlier export", text)
	}
	return max(1, at.Add(-sinceOverlap).UnixMilli()), nil
}

// appendRecord appends the line of an export for an entry: a client.Record,
// from which a bulk load makes the same entry again.
func appendRecord(dst []byte, e *node.Listed, withVersion bool) ([]byte, error) {
	dst = append(dst, '{')
	dst = appendMember(dst, "key", e.Key)
	if e.DB != 0 {
		dst = strconv.AppendInt(append(dst, `,"db":`...), int64(e.DB), 10)
	}
	if e.Deleted {
		return append(dst, `,"deleted":true}`+"\n"...), nil
	}
	dst, err := appendValue(append(dst, ','), &e.Entry)
	if err != nil {
		return nil, err
	}
	if e.Expires != 0 {
		dst = append(dst, `,"expires":"`...)
		dst = expiryTime(e.Expires).AppendFormat(dst, time.RFC3339Nano)
		dst = append(dst, '"')
	}
	if withVersion {
		dst = append(e.Version.AppendText(append(dst, `,"version":"`...)), '"')
	}
	return append(dst, "}\n"...), nil
}

// appendValue appends the members of a record that hold its value. A collection has none of a string's,
// so releases without collections reject its record.
func appendValue(dst []byte, e *kv.Entry) ([]byte, error) {
	if t := collection.TypeOf(e.ContentType); t != collection.String {
		return jsonvalue.AppendCollection(append(dst, `"type":"`+t.String()+`","elements":`...), t, e.Value)
	}
	dst = append(appendMember(dst, "value", e.Value), `,"content_type":`...)
	return jsonvalue.AppendText(dst, []byte(cmp.Or(e.ContentType, typeBinary))), nil
}

// appendMember appends a member called name where b is UTF-8, else one called
// name_b64.
func appendMember(dst []byte, name string, b []byte) []byte {
	dst = append(dst, '"')
	dst = append(dst, name...)
	if utf8.Valid(b) {
		dst = append(dst, `":`...)
		return jsonvalue.AppendText(dst, b)
	}
	dst = append(dst, `_b64":"`...)
	dst = base64.StdEncoding.AppendEncode(dst, b)
	return append(dst, '"')
}
