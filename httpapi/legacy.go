package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// This file serves the API of the Python project that preceded ThunderDB, in which keys are strings and values
// are JSON:
//
//   - A JSON string is stored unquoted, as service.TextType. Any other JSON value is stored verbatim, as
//     application/json.
//   - Valid JSON stored as application/json is returned verbatim. Any other value is returned as a JSON string.
//   - A key or value that is not UTF-8 cannot be returned.

// legacyGet serves GET /get/{key}.
func (s *Server) legacyGet(w http.ResponseWriter, r *http.Request) error {
	key, err := s.pathKey(r, "/get/")
	if err != nil {
		return err
	}
	if err := checkNoTTL(r.URL.Query()); err != nil {
		return err
	}
	session := s.open(w, r, new(room))
	defer session.Close()
	reply, err := doLegacy(w, r, session, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}})
	if err != nil {
		return err
	}
	if _, err := jsonvalue.Render(&reply.Entry); err != nil {
		return err
	}
	if !utf8.Valid(key) || !utf8.Valid(reply.Entry.Value) {
		return failure{err: errNotText, key: key}
	}
	pair := appendPair([]byte("{"), key, &reply.Entry)
	return s.writeAs(w, valueJSON, append(pair, "}\n"...))
}

// doLegacy performs one operation, and sets the headers of its receipt.
func doLegacy(w http.ResponseWriter, r *http.Request, session *service.Session, op *kv.Op) (reply *node.Reply, err error) {
	if session.Needs, err = requestNeeds(r); err != nil {
		return nil, err
	}
	session.Copies = replyCopies
	reply = session.Do(op)
	httpconn.Of(r).AddHeader(w, appendReply(nil, reply, op.Verb.IsWrite()))
	if reply.Err != nil {
		return nil, failureOf(op, reply, session)
	}
	return reply, nil
}

// errNotText is the error for a key or value that JSON cannot represent.
var errNotText = validate.Errorf(client.ErrNotText, "the key or its value is not UTF-8; use GET /v1/kv/ for binary data")

// appendPair appends a key and its value, which must be UTF-8, as a member of a JSON object.
func appendPair(dst, key []byte, e *kv.Entry) []byte {
	dst = jsonvalue.AppendText(dst, key)
	dst = append(dst, ':', ' ')
	if isJSON(e.ContentType) && json.Valid(e.Value) && nesting(e.Value) <= maxNesting {
		return append(dst, e.Value...)
	}
	return jsonvalue.AppendText(dst, e.Value)
}

// maxNesting is the maximum depth of JSON that is returned verbatim rather than as a string. Python's parser
// fails at a depth of about 1,000, so one deeper value would make a whole snapshot unreadable.
const maxNesting = 500

// nesting returns the maximum depth of arrays and objects in doc, which must be valid JSON.
func nesting(doc []byte) int {
	deepest := 0
	depth := 0
	quoted := false
	for i := 0; i < len(doc); i++ {
		switch c := doc[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			depth++
			deepest = max(deepest, depth)
		case c == ']' || c == '}':
			depth--
		}
	}
	return deepest
}

// isJSON reports whether a media type is JSON, whatever its parameters.
func isJSON(contentType string) bool {
	if contentType == jsonType {
		return true
	}
	mediaType, _, err := mime.ParseMediaType(contentType)
	return err == nil && mediaType == jsonType
}

const jsonType = "application/json"

// legacyPut serves POST /put.
func (s *Server) legacyPut(w http.ResponseWriter, r *http.Request) error {
	var b body
	defer s.release(&b)
	pairs, err := s.readJSON(r, &b, "object")
	var ops []kv.Op
	if err == nil {
		ops, err = s.readPairs(pairs, grantOf(w))
	}
	if err == nil && len(ops) != 1 {
		err = fmt.Errorf("the JSON object has %d pairs, want exactly one", len(ops))
	}
	if err != nil {
		return refusedPairs(err)
	}
	session := s.open(w, r, &b.room)
	defer session.Close()
	_, err = doLegacy(w, r, session, &ops[0])
	return err
}

// legacyDelete serves DELETE /delete/{key}.
func (s *Server) legacyDelete(w http.ResponseWriter, r *http.Request) error {
	key, err := s.pathKey(r, "/delete/")
	if err != nil {
		return err
	}
	session := s.open(w, r, new(room))
	defer session.Close()
	_, err = doLegacy(w, r, session, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}})
	return err
}

// unstored is the error response to a batch in which some writes failed.
type unstored struct {
	client.Problem
	Keys []string `json:"keys"` // the keys whose writes failed or have an unknown outcome
}

// legacyBatch serves POST /batch.
func (s *Server) legacyBatch(w http.ResponseWriter, r *http.Request) error {
	var b body
	defer s.release(&b)
	need, err := requestNeeds(r)
	if err != nil {
		return err
	}
	pairs, err := s.readJSON(r, &b, "object")
	if err != nil {
		return refusedPairs(err)
	}
	session := s.open(w, r, &b.room)
	defer session.Close()
	if err := session.ReserveBatch(s.maxOps(&b, ':')); err != nil {
		return err
	}
	ops, err := s.readPairs(pairs, grantOf(w))
	if err != nil {
		return refusedPairs(err)
	}
	session.Needs = need
	doc := unstored{}
	err = session.DoAll(ops, func(op *kv.Op, reply *node.Reply) {
		if reply.Err == nil {
			return
		}
		f := failureOf(op, reply, session)
		f.key = nil // doc.Keys lists all failed keys instead.
		p := s.problem(r, f)
		if doc.Keys == nil {
			doc.Problem = p
		} else if p.Applied != "" {
			doc.Applied = p.Applied
			doc.Until = p.Until
		}
		doc.Keys = append(doc.Keys, string(op.Key))
	})
	if doc.Keys != nil {
		doc.Detail = strconv.Itoa(len(doc.Keys)) + " of " + strconv.Itoa(len(ops)) + " pairs were not stored; the first: " +
			doc.Error()
		s.writeProblem(w, doc.Status, doc.Code, doc)
	}
	return err
}

// legacyPing serves GET /ping.
func (s *Server) legacyPing(w http.ResponseWriter, r *http.Request) error {
	s.service.AwaitStartup(r.Context())
	return s.writeAs(w, valueJSON, []byte(`{"service":"node","status":"OK"}`))
}

// readPairs returns one Put for each member of a JSON object, in order. A duplicate name yields another Put.
func (s *Server) readPairs(doc []byte, by *auth.Grant) ([]kv.Op, error) {
	pairs := json.NewDecoder(bytes.NewReader(doc))
	if begin, err := pairs.Token(); err != nil || begin != json.Delim('{') {
		return nil, errors.New("want a JSON object")
	}
	var ops []kv.Op
	for pairs.More() {
		if len(ops) == s.limits.BatchOps {
			return nil, validate.Errorf(client.ErrTooLarge, "the object has more pairs than the limit of %d; use /v1/bulk for more", s.limits.BatchOps)
		}
		op, err := s.readPair(pairs)
		if err != nil && endsEarly(pairs, err) {
			return nil, errors.New("the JSON does not end with }")
		}
		if err == nil {
			err = s.service.Check(by, &op)
		}
		if err != nil {
			return nil, &badPair{len(ops), op.Key, err}
		}
		ops = append(ops, op)
	}
	return ops, endOfJSON(pairs, json.Delim('}'))
}

// badPair is the error for an invalid or forbidden pair in a JSON object.
type badPair struct {
	index int    // zero-based position in the object
	key   []byte // nil if the key could not be parsed
	err   error
}

func (e *badPair) Error() string { return fmt.Sprintf("pair %d: %v", e.index, e.err) }
func (e *badPair) Unwrap() error { return e.err }

// refusedPairs wraps the error for a body that was rejected before anything was stored.
func refusedPairs(err error) error {
	f := failure{err: validate.BadRequest(fmt.Errorf("nothing was stored: %w", err))}
	if pair := (*badPair)(nil); errors.As(err, &pair) {
		f.key = pair.key
	}
	return f
}

// readPair decodes the next pair into a Put. If only the value is invalid, the operation returned with the error
// still has its key.
func (s *Server) readPair(pairs *json.Decoder) (kv.Op, error) {
	name, err := pairs.Token()
	if err != nil {
		return kv.Op{}, fmt.Errorf("name of a pair: %w", err)
	}
	key, _ := name.(string) // The decoder accepts only strings as names.
	op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), ContentType: jsonType}}
	var value json.RawMessage
	if err := pairs.Decode(&value); err != nil {
		return op, fmt.Errorf("value: %w", err)
	}
	op.Value = value
	if value[0] == '"' {
		var text string
		if err := json.Unmarshal(value, &text); err != nil {
			return op, fmt.Errorf("value: %w", err)
		}
		op.Value = []byte(text)
		op.ContentType = service.TextType
	}
	return op, nil
}
