package httpapi

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// errSnapshotNotText is the error for a pair that would come back as something else if the snapshot were imported.
var errSnapshotNotText = validate.Errorf(client.ErrNotText, "a snapshot holds only text, but this key is binary, or has a binary value or a collection; use GET /v1/export")

// legacySnapshot serves GET /snapshot. It returns this node's pairs as one JSON object, or the whole cluster's
// with ?scope=cluster. It fails on a pair that is not text.
func (s *Server) legacySnapshot(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	scope := query.Get("scope")
	if err == nil && scope != "" && scope != "node" && scope != "cluster" {
		err = invalid("scope=%q: want node or cluster", scope)
	}
	if err != nil {
		return err
	}
	session := s.openWith(r.Context(), w, r, new(room))
	defer session.Close()
	shot := &snapshot{now: s.now, separator: "{", stream: s.newStream(w, valueJSON)}
	if scope == "cluster" {
		err = session.EachPage(node.ListRequest{Limit: exportPage, Values: true}, func(page *node.Page) (err error) {
			for i := 0; i < len(page.Entries) && err == nil; i++ {
				err = shot.add(&page.Entries[i].Entry)
			}
			return err
		})
	} else {
		err = s.snapshotOfNode(r, session, shot)
	}
	err = cmp.Or(revocationOf(r), err)
	if err == nil {
		err = shot.finish()
	}
	if errors.Is(err, errSnapshotNotText) && hasBegun(w) {
		return errors.Join(err, shot.explain(w, s.problem(r, asFailure(err))))
	}
	return err
}

// snapshotOfNode adds this node's entries to shot. It first reserves memory for the largest possible entry,
// because it must not wait for memory during the scan.
func (s *Server) snapshotOfNode(r *http.Request, session *service.Session, shot *snapshot) error {
	if err := session.Hold(service.PageCopies * s.limits.Value); err != nil {
		return err
	}
	err := s.node.Snapshot(r.Context(), func(e *kv.Entry) bool {
		shot.err = shot.add(e)
		return shot.err == nil
	})
	return cmp.Or(err, shot.err)
}

// snapshot streams key-value pairs as one JSON object.
type snapshot struct {
	stream    *stream
	now       func() time.Time
	separator string // the text to write before the next pair
	err       error  // the error from the last call of add
}

func (shot *snapshot) add(stored *kv.Entry) error {
	e := *stored
	isLarge := collection.TreeOf(&e) != 0
	if !isLarge && collection.HasFieldTTLs(&e) && !collection.DropExpired(&e, shot.now().UnixMilli()) {
		return nil
	}
	isString := !isLarge && collection.TypeOf(e.ContentType) == collection.String
	if !isString || !utf8.Valid(e.Key) || !utf8.Valid(e.Value) {
		return failure{err: errSnapshotNotText, key: bytes.Clone(e.Key)}
	}
	line := appendPair(append(shot.stream.line, shot.separator...), e.Key, &e)
	shot.separator = ",\n"
	return shot.stream.writeLine(line)
}

// explain sends the cause of a failure as the last line of a response that is about to be aborted. The object stays open,
// so it is no valid JSON even if a proxy hides the abort.
func (shot *snapshot) explain(w http.ResponseWriter, p client.Problem) error {
	line, err := marshal(p)
	if err != nil {
		return err
	}
	_ = shot.stream.out.WriteByte('\n') // Flush returns the first error
	_, _ = shot.stream.out.Write(line)
	if err := shot.stream.out.Flush(); err != nil {
		return err
	}
	return http.NewResponseController(w).Flush()
}

// finish closes the JSON object and flushes the response.
func (shot *snapshot) finish() error {
	end := "}\n"
	if shot.separator == "{" {
		end = "{}\n"
	}
	_, _ = shot.stream.out.WriteString(end) // Flush returns the first error
	return shot.stream.out.Flush()
}
