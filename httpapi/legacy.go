package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// The routes of the Python project that ThunderDB grew out of. There, keys are
// strings and values JSON:
//
//   - A JSON string is stored as its text, with typeText; any other JSON value
//     as the JSON that was sent, with application/json.
//   - What is stored as application/json and is JSON is given out as it is, all
//     else as a JSON string.
//   - What is not UTF-8 cannot be given out.

// legacyGet serves GET /get/{key}.
func (s *Server) legacyGet(w http.ResponseWriter, r *http.Request) error {
	key, err := s.pathKey(r, "/get/")
	if err != nil {
		return err
	}
	reply, err := s.doLegacy(w, r, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}})
	if err != nil {
		return err
	}
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	if !s.fits(&kept, bodyCopies*servedSize(&reply.Entry)) {
		return errMemory
	}
	if _, err := jsonvalue.Render(&reply.Entry); err != nil {
		return err
	}
	pair, ok := appendPair([]byte("{"), key, &reply.Entry)
	if !ok {
		return failure{err: errNotText, key: key}
	}
	w.Header()["Content-Type"] = valueJSON
	s.write(w, append(pair, "}\n"...))
	return nil
}

// doLegacy has the cluster perform one operation, and tells how it came about.
func (s *Server) doLegacy(w http.ResponseWriter, r *http.Request, op *kv.Op) (node.Reply, error) {
	need, err := requestNeeds(r)
	if err != nil {
		return node.Reply{}, err
	}
	op.Need = need.of(op.Verb)
	reply := s.do(r, op, nil)
	httpconn.Of(r).AddHeader(w, appendReply(nil, &reply, op.Verb.IsWrite(), nil))
	return reply, reply.Err
}

// errNotText is answered when a key or value cannot stand in JSON.
var errNotText = &requestError{kind: client.ErrNotText, text: "the key or its value is not UTF-8; use GET /v1/kv/ for binary data"}

// appendPair appends a member of a JSON object. It reports whether it could:
// not where the key or value is not UTF-8.
func appendPair(dst, key []byte, e *kv.Entry) ([]byte, bool) {
	if !utf8.Valid(key) || !utf8.Valid(e.Value) {
		return dst, false
	}
	dst = jsonvalue.AppendText(dst, key)
	dst = append(dst, ':', ' ')
	if isJSON(e.ContentType) && json.Valid(e.Value) && nesting(e.Value) <= maxNesting {
		return append(dst, e.Value...), true
	}
	return jsonvalue.AppendText(dst, e.Value), true
}

// maxNesting is how deep JSON may be that is given out as such. Clients have limits: Python's
// is about 1,000, and one value above it would keep them from a whole snapshot.
const maxNesting = 500

// nesting returns how many arrays and objects stand within each other in doc, which is JSON.
func nesting(doc []byte) int {
	deepest, depth, quoted := 0, 0, false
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
	ops, err := s.readPairs(r, &b, grantOf(w))
	if err == nil && len(ops) != 1 {
		err = fmt.Errorf("the JSON object has %d pairs, want exactly one", len(ops))
	}
	if err != nil {
		return refusedPairs(err)
	}
	_, err = s.doLegacy(w, r, &ops[0])
	return err
}

// legacyDelete serves DELETE /delete/{key}.
func (s *Server) legacyDelete(w http.ResponseWriter, r *http.Request) error {
	key, err := s.pathKey(r, "/delete/")
	if err != nil {
		return err
	}
	_, err = s.doLegacy(w, r, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}})
	return err
}

// unstored is the problem of pairs that were not all stored.
type unstored struct {
	client.Problem
	Keys []string `json:"keys"` // that were not, or may not have been
}

// legacyBatch serves POST /batch.
func (s *Server) legacyBatch(w http.ResponseWriter, r *http.Request) error {
	var b body
	defer s.release(&b)
	need, err := requestNeeds(r)
	if err != nil {
		return err
	}
	ops, err := s.readPairs(r, &b, grantOf(w))
	if err != nil {
		return refusedPairs(err)
	}
	need.set(ops)
	doc := unstored{}
	ctx := s.deadline(r)
	defer ctx.End()
	for i, reply := range s.node.DoAll(ctx, namespace.ID(0).Ops(ops)) {
		if reply.Err == nil {
			continue
		}
		f := failureOf(&ops[i], &reply, until(ctx))
		f.key = nil // all of them are named below
		p := s.problem(r, f)
		if doc.Keys == nil {
			doc.Problem = p
		} else if p.Applied != "" {
			doc.Applied, doc.Until = p.Applied, p.Until
		}
		doc.Keys = append(doc.Keys, string(ops[i].Key))
	}
	if doc.Keys != nil {
		doc.Detail = strconv.Itoa(len(doc.Keys)) + " of " + strconv.Itoa(len(ops)) + " pairs were not stored; the first: " +
			doc.Error()
		s.writeProblem(w, doc.Status, doc.Code, doc)
	}
	return nil
}

// legacyPing serves GET /ping.
func (s *Server) legacyPing(w http.ResponseWriter, _ *http.Request) error {
	w.Header()["Content-Type"] = valueJSON
	s.write(w, []byte(`{"service":"node","status":"OK"}`))
	return nil
}

// readPairs returns the operations that store the pairs of a JSON object, read
// into b, in its order. A name that stands in it twice makes two.
func (s *Server) readPairs(r *http.Request, b *body, by *auth.Grant) ([]kv.Op, error) {
	if err := s.readBody(r, b, "object", s.limits.BatchBytes); err != nil {
		return nil, err
	}
	text, err := jsonText(b.bytes)
	if err != nil {
		return nil, err
	}
	pairs := json.NewDecoder(bytes.NewReader(text))
	if begin, err := pairs.Token(); err != nil || begin != json.Delim('{') {
		return nil, errors.New("want a JSON object")
	}
	var ops []kv.Op
	for pairs.More() {
		if len(ops) == s.limits.BatchOps {
			return nil, tooMany("the object has more pairs than the limit of %d; use /v1/bulk for more", s.limits.BatchOps)
		}
		op, err := s.readPair(pairs)
		if err == nil {
			err = by.CheckOp(&op)
		}
		if err != nil {
			return nil, &badPair{len(ops), op.Key, err}
		}
		ops = append(ops, op)
	}
	return ops, endOfJSON(pairs, json.Delim('}'))
}

// badPair is why one pair of an object cannot be stored.
type badPair struct {
	index int    // from 0
	key   []byte // nil where it could not be read
	err   error
}

func (e *badPair) Error() string { return fmt.Sprintf("pair %d: %v", e.index, e.err) }
func (e *badPair) Unwrap() error { return e.err }

// maxToldKey is how long a key may be that a problem carries, in bytes: clients
// need not read a problem of any length.
const maxToldKey = 4 << 10

// refusedPairs returns the error of a request whose body is at fault, before any of it was
// stored.
func refusedPairs(err error) error {
	f := failure{err: badRequest(fmt.Errorf("nothing was stored: %w", err))}
	if pair := (*badPair)(nil); errors.As(err, &pair) && len(pair.key) <= maxToldKey {
		f.key = pair.key
	}
	return f
}

// readPair returns the operation that stores the next pair, and its key with
// an error of the rest.
func (s *Server) readPair(pairs *json.Decoder) (kv.Op, error) {
	name, err := pairs.Token()
	if err != nil {
		return kv.Op{}, fmt.Errorf("name of a pair: %w", err)
	}
	key, _ := name.(string) // a decoder takes nothing else there
	op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), ContentType: jsonType}}
	if err := s.limits.checkKey(op.Key); err != nil {
		return op, err
	}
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
		op.Value, op.ContentType = []byte(text), typeText
	}
	if len(op.Value) > s.limits.Value {
		return op, tooLarge("value", int64(len(op.Value)), s.limits.Value)
	}
	return op, nil
}

// legacySnapshot serves GET /snapshot: the pairs that this node holds or,
// with ?scope=cluster, all, as one JSON object. How many were left out, since
// they are not UTF-8 or too large, is known at the end only: ThunderDB-Skipped is a trailer.
func (s *Server) legacySnapshot(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	scope := query.Get("scope")
	if err == nil && scope != "" && scope != "node" && scope != "cluster" {
		err = invalid("scope=%q: want node or cluster", scope)
	}
	if err != nil {
		return err
	}
	shot := &snapshot{separator: "{", stream: s.newStream(w, valueJSON)}
	w.Header()["Trailer"] = []string{headerSkipped}
	if scope == "cluster" {
		err = s.visitPages(r, node.ListRequest{Limit: exportPage, Values: true}, func(page *node.Page) (err error) {
			for i := 0; i < len(page.Entries) && err == nil; i++ {
				err = shot.add(&page.Entries[i].Entry)
			}
			return err
		})
	} else {
		err = s.snapshotOfNode(r, shot)
	}
	if err == nil {
		err = s.addLarge(r, shot)
	}
	if err == nil {
		err = shot.finish()
	}
	if err != nil {
		return err
	}
	w.Header()[http.TrailerPrefix+headerSkipped] = []string{strconv.Itoa(shot.skipped)}
	return nil
}

// snapshotOfNode adds what this node holds. It first takes room for the largest entry that
// there may be: while one is visited, it cannot wait.
func (s *Server) snapshotOfNode(r *http.Request, shot *snapshot) error {
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	if err := s.afford(r.Context(), &kept, listCopies*s.limits.Value); err != nil {
		return err
	}
	err := s.node.Snapshot(r.Context(), func(e *kv.Entry) bool {
		shot.err = shot.add(e)
		return shot.err == nil
	})
	return cmp.Or(err, shot.err)
}

// snapshot is a JSON object under way.
type snapshot struct {
	stream    *stream
	separator string // before the next pair
	skipped   int
	large     [][]byte // the keys of large collections, which are added last
	err       error    // of the last add
}

func (shot *snapshot) add(stored *kv.Entry) error {
	e := *stored
	if collection.TreeOf(&e) != 0 {
		shot.large = append(shot.large, bytes.Clone(e.Key))
		return nil
	}
	if _, err := jsonvalue.Render(&e); err != nil {
		return err
	}
	line, ok := appendPair(append(shot.stream.line, shot.separator...), e.Key, &e)
	if !ok {
		shot.skipped++
		return nil
	}
	shot.separator = ",\n"
	return shot.stream.writeLine(line)
}

// addLarge reads and adds the large collections.
func (s *Server) addLarge(r *http.Request, shot *snapshot) error {
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	for _, key := range shot.large {
		ctx, cancel := context.WithTimeout(r.Context(), s.timeouts.Request)
		reply := s.read(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}}, nil)
		cancel()
		switch reply.Entry.Key = key; {
		case errors.Is(reply.Err, kv.ErrNotFound):
		case errors.Is(reply.Err, kv.ErrTooLarge):
			shot.skipped++
		case reply.Err != nil:
			return reply.Err
		case !s.fits(&kept, bodyCopies*servedSize(&reply.Entry)):
			return errMemory
		default:
			if err := shot.add(&reply.Entry); err != nil {
				return err
			}
		}
	}
	return nil
}

// finish ends the object, and sends the rest.
func (shot *snapshot) finish() error {
	end := "}\n"
	if shot.separator == "{" {
		end = "{}\n"
	}
	_, _ = shot.stream.out.WriteString(end) // Flush returns the first error
	return shot.stream.out.Flush()
}
