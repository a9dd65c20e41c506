package httpapi

import (
	"net/http"
	"strconv"
	"sync"

	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/service/records"
	"github.com/thunderdb/thunderdb/node"
)

// pageMax is the maximum number of keys in a page of GET /v1/keys.
const pageMax = 10_000

// pageBuffer holds the JSON of a page until it is sent.
type pageBuffer [32 << 10]byte

var pageBuffers = sync.Pool{New: func() any { return new(pageBuffer) }}

// listKeys serves GET /v1/keys.
func (s *Server) listKeys(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	req, err := s.parseRange(query, grantOf(w))
	if err != nil {
		return err
	}
	if req.Limit, err = parseCount(query, "limit", service.PageKeys, pageMax); err != nil {
		return err
	}
	if req.Values, err = parseSwitch(query, "values"); err != nil {
		return err
	}
	sorted, err := parseSwitch(query, "sort")
	if err != nil {
		return err
	}
	if sorted || !query.Has("sort") && (query.Has("start") || query.Has("end")) {
		req.Order = node.ByKey
	}
	session := s.open(w, r, new(room))
	defer session.Close()
	page, err := session.Describe(req.ListRequest)
	if err != nil {
		return err
	}
	req.filter(&page)
	if err := writePage(w, &req.ListRequest, &page); err != nil {
		s.logger.Debug("response not written", "error", err)
	}
	return nil
}

// writePage answers with a client.KeyPage. It sends a long one in pieces, because JSON can be much larger than the values.
func writePage(w http.ResponseWriter, req *node.ListRequest, page *node.Page) error {
	buffer := pageBuffers.Get().(*pageBuffer)
	defer pageBuffers.Put(buffer)
	w.Header()["Content-Type"] = valueJSON
	body := append(buffer[:0], `{"keys":[`...)
	whole := true
	for i := range page.Entries {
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
		body = records.AppendListed(body, &page.Entries[i], req.Values)
	}
	body = jsonvalue.AppendText(append(body, `],"cursor":`...), []byte(page.Cursor))
	body = strconv.AppendBool(append(body, `,"complete":`...), page.Complete)
	if req.Order == node.ByKey {
		body = append(body, `,"sorted":true`...)
	}
	if req.Values {
		body = append(body, `,"values":true`...)
	}
	body = append(body, "}\n"...)
	if whole { // Chunked encoding would take another system call.
		w.Header()["Content-Length"] = []string{strconv.Itoa(len(body))}
	}
	_, err := w.Write(body)
	return err
}
