package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/entryjson"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// pageMax is the maximum number of keys in a page of GET /v1/keys.
const pageMax = 10_000

// pageBuffer holds the JSON of a page until it is sent.
type pageBuffer [32 << 10]byte

var pageBuffers = sync.Pool{New: func() any { return new(pageBuffer) }}

// listing is a request to GET /v1/keys.
type listing struct {
	keyRange
	separators [][]byte // It is empty unless one level of a tree is listed.
	counts     bool     // It asks for the number of keys instead.
}

// listKeys serves GET /v1/keys.
func (s *Server) listKeys(w http.ResponseWriter, r *http.Request) error {
	req, err := s.parseListing(r.URL, grantOf(w))
	if err != nil {
		return err
	}
	session := s.open(w, r, new(room))
	defer session.Close()
	if req.counts {
		return s.countKeys(w, r, session, &req.keyRange)
	}
	var page service.Level
	if len(req.separators) > 0 {
		page, err = session.DescribeLevel(req.ListRequest, req.separators)
	} else {
		page.Page, err = session.Describe(req.ListRequest)
	}
	if err != nil {
		return err
	}
	req.filter(&page.Page)
	if err := writePage(w, httpconn.Of(r), &req, &page); err != nil {
		s.logger.Debug("response not written", "error", err)
	}
	return nil
}

func (s *Server) parseListing(u *url.URL, by *auth.Grant) (req listing, err error) {
	query, err := parseQuery(u)
	if err != nil {
		return req, err
	}
	req.separators, err = parseSeparators(query)
	if err != nil {
		return req, err
	}
	order, err := parseOrder(query, len(req.separators) > 0)
	if err != nil {
		return req, err
	}
	req.counts = takeCountParam(query)
	if err := checkListParams(query, order); err != nil {
		return req, err
	}
	if req.keyRange, err = s.parseRange(query, by); err != nil {
		return req, err
	}
	if req.Limit, err = parseCount(query, "limit", service.PageKeys, pageMax); err != nil {
		return req, err
	}
	if req.Values, err = parseSwitch(query, "values"); err != nil {
		return req, err
	}
	if len(req.separators) > 0 && len(req.pattern) > 0 {
		return req, invalid("match cannot be combined with separator, which skips the keys in folders; use prefix")
	}
	if req.counts {
		return req, checkCountParams(query, &req)
	}
	req.Order = order
	return req, nil
}

// parseOrder returns the order that a listing's parameters ask for or imply.
func parseOrder(query url.Values, hasSeparator bool) (node.Order, error) {
	sorted, err := parseSwitch(query, "sort")
	if err != nil {
		return 0, err
	}
	reverse, err := parseSwitch(query, "reverse")
	if err != nil {
		return 0, err
	}
	unsorted := query.Has("sort") && !sorted
	isRange := query.Has("start") || query.Has("end")
	switch {
	case reverse && unsorted:
		return 0, invalid("reverse=true sorts the keys, so it cannot be combined with sort=false")
	case reverse:
		return node.ByKeyDescending, nil
	case sorted, hasSeparator, isRange && !unsorted:
		return node.ByKey, nil
	}
	return node.ByPartition, nil
}

// maxSeparators bounds the work of a listing, which searches each key for each separator.
const maxSeparators = 16

// parseSeparators returns the different values of the separator parameter that are not empty.
func parseSeparators(query url.Values) (separators [][]byte, err error) {
	for _, text := range slices.Compact(slices.Sorted(slices.Values(query["separator"]))) {
		if text != "" {
			separators = append(separators, []byte(text))
		}
	}
	if len(separators) > maxSeparators {
		return nil, invalid("there are %d different separators, and the limit is %d", len(separators), maxSeparators)
	}
	return separators, nil
}

// writePage answers with a client.KeyPage. It sends a long one in pieces, because JSON can be much larger than the values.
func writePage(w http.ResponseWriter, conn *httpconn.Conn, req *listing, page *service.Level) error {
	buffer := pageBuffers.Get().(*pageBuffer)
	defer pageBuffers.Put(buffer)
	w.Header()["Content-Type"] = valueJSON
	body := append(buffer[:0], `{"keys":[`...)
	whole := true
	beginElement := func(i int) error {
		if len(body) > len(buffer)/2 {
			if _, err := w.Write(body); err != nil {
				return err
			}
			body = body[:0]
			whole = false
		}
		if i > 0 {
			body = append(body, ',')
		}
		return nil
	}
	for i := range page.Entries {
		if err := beginElement(i); err != nil {
			return err
		}
		body = entryjson.AppendListed(body, &page.Entries[i].Entry, page.Entries[i].Size, req.Values)
	}
	if len(req.separators) > 0 {
		body = append(body, `],"folders":[`...)
	}
	for i, folder := range page.Folders {
		if err := beginElement(i); err != nil {
			return err
		}
		body = entryjson.AppendFolder(body, folder)
	}
	body = jsonvalue.AppendText(append(body, `],"cursor":`...), []byte(page.Cursor))
	body = strconv.AppendBool(append(body, `,"complete":`...), page.Complete)
	if req.Order.Sorted() {
		body = append(body, `,"sorted":true`...)
	}
	if req.Order == node.ByKeyDescending {
		body = append(body, `,"reverse":true`...)
	}
	if req.Values {
		body = append(body, `,"values":true`...)
	}
	if len(req.separators) > 1 { // The client checks the field.
		body = strconv.AppendInt(append(body, `,"separators":`...), int64(len(req.separators)), 10)
	}
	body = append(body, "}\n"...)
	if !whole {
		_, err := w.Write(body)
		return err
	}
	w.Header()["Content-Length"] = []string{strconv.Itoa(len(body))} // Chunked encoding would take another system call.
	scratch := pageBuffers.Get().(*pageBuffer)
	defer pageBuffers.Put(scratch)
	return conn.WriteWhole(w, body, scratch[:])
}
