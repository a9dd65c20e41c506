package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/service"
)

// runTxn serves POST /v1/txn.
func (s *Server) runTxn(w http.ResponseWriter, r *http.Request) error {
	if need, err := requestNeeds(r); err != nil {
		return err
	} else if need != (service.Needs{}) {
		return invalid("transactions always use a quorum; remove r, w, consistency and ThunderDB-Consistency")
	}
	db, err := parseDatabase(r.URL.Query())
	if err != nil {
		return err
	}
	var b body
	defer s.release(&b)
	if err := s.readBody(r, &b, "transaction", s.limits.BatchBytes); err != nil {
		return err
	}
	session := s.open(w, r, &b.room)
	defer session.Close()
	session.DB = db
	session.Copies = replyCopies
	reply, writes, err := session.Txn(b.bytes)
	if err != nil {
		return failure{err: err, write: writes, until: latestTimestamp(session.Deadline())}
	}
	return s.writeAs(w, valueJSON, reply)
}
