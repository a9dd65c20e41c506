package httpapi

import (
	"context"
	"net/http"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/condtxn"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/txn"
)

// runTxn serves POST /v1/txn.
func (s *Server) runTxn(w http.ResponseWriter, r *http.Request) error {
	if need, err := requestNeeds(r); err != nil {
		return err
	} else if need != (needs{}) {
		return invalid("transactions always use a quorum; remove r, w and ThunderDB-Consistency")
	}
	b := body{room: room{Conn: httpconn.Of(r)}}
	defer s.release(&b)
	request, err := s.readTxn(r, &b, grantOf(w))
	if err != nil {
		return err
	}
	ctx := s.deadline(r)
	defer ctx.End()
	reply, err := s.doTxn(ctx, request)
	if err != nil {
		return failure{err: err, write: request.Writes, until: until(ctx)}
	}
	if !s.fits(&b.room, len(reply)) && !request.Writes { // the reply of a write cannot be made again
		return errMemory
	}
	w.Header()["Content-Type"] = valueJSON
	s.write(w, reply)
	return nil
}

func (s *Server) readTxn(r *http.Request, b *body, by *auth.Grant) (*condtxn.Request, error) {
	if err := s.readBody(r, b, "transaction", s.limits.BatchBytes); err != nil {
		return nil, err
	}
	doc, err := jsonText(b.bytes)
	if err != nil {
		return nil, badRequest(err)
	}
	limits := condtxn.Limits{Key: s.limits.Key, Value: s.limits.Value, Steps: s.limits.BatchOps, Read: s.maxCommandRead()}
	return condtxn.Parse(doc, limits, by)
}

// doTxn runs a transaction once there is memory for its reads, and returns the response body.
func (s *Server) doTxn(ctx context.Context, request *condtxn.Request) ([]byte, error) {
	if expected := min(int64(request.Gets)*s.memory.Largest.Load(), int64(s.maxCommandRead())); expected > 0 {
		taken, err := s.reading.take(ctx, expected)
		if err != nil {
			return nil, err
		}
		defer s.reading.end(taken)
	}
	answer, err := request.Run(ctx, txn.Of(s.node))
	if err != nil {
		return nil, err
	}
	if request.Gets > 0 {
		s.memory.Largest.Saw(min(answer.Size(), s.limits.Value))
	}
	return answer.JSON()
}
