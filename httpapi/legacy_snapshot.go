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
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// The errors for the pairs that a snapshot cannot contain.
var (
	errSnapshotKey  = validate.Errorf(client.ErrNotText, "the snapshot cannot contain this key, which is not UTF-8; use GET /v1/export")
	errSnapshotSize = validate.Errorf(client.ErrTooLarge, "the snapshot cannot contain this collection, which is too large to read at once; use GET /v1/export")
)

// legacySnapshot serves GET /snapshot. It returns this node's pairs as one JSON object, or the whole cluster's
// with ?scope=cluster. It fails on a pair that it cannot send, so the trailer ThunderDB-Skipped is always 0.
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
	w.Header()["Trailer"] = []string{headerSkipped}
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
	if err == nil {
		err = shot.addLarge(session)
	}
	err = cmp.Or(revocationOf(r), err)
	if err == nil {
		err = shot.finish()
	}
	isUnsendable := errors.Is(err, errSnapshotKey) || errors.Is(err, errSnapshotSize)
	if isUnsendable && hasBegun(w) {
		return errors.Join(err, shot.explain(w, s.problem(r, asFailure(err))))
	}
	if err != nil {
		return err
	}
	w.Header()[http.TrailerPrefix+headerSkipped] = []string{"0"}
	return nil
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
	separator string   // the text to write before the next pair
	large     [][]byte // the keys of large collections, which are added last
	err       error    // the error from the last call of add
}

func (shot *snapshot) add(stored *kv.Entry) error {
	e := *stored
	if collection.TreeOf(&e) != 0 {
		shot.large = append(shot.large, bytes.Clone(e.Key))
		return nil
	}
	if collection.HasFieldTTLs(&e) && !collection.DropExpired(&e, shot.now().UnixMilli()) {
		return nil
	}
	if _, err := jsonvalue.Render(&e); err != nil {
		return err
	}
	if !utf8.Valid(e.Key) {
		return failure{err: errSnapshotKey, key: bytes.Clone(e.Key)}
	}
	line := appendPair(append(shot.stream.line, shot.separator...), e.Key, &e)
	shot.separator = ",\n"
	return shot.stream.writeLine(line)
}

// addLarge reads and adds the large collections.
func (shot *snapshot) addLarge(session *service.Session) error {
	session.Copies = replyCopies
	for _, key := range shot.large {
		reply := session.Do(&kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}})
		reply.Entry.Key = key
		switch {
		case errors.Is(reply.Err, kv.ErrNotFound):
		case errors.Is(reply.Err, kv.ErrTooLarge):
			return failure{err: errSnapshotSize, key: key}
		case reply.Err != nil:
			return reply.Err
		default:
			if err := shot.add(&reply.Entry); err != nil {
				return err
			}
		}
	}
	return nil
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
