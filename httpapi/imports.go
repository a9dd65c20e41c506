package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// maxImportRecord limits the body of POST /v1/imports, in bytes.
const maxImportRecord = 1024

// listImports serves GET /v1/imports.
func (s *Server) listImports(w http.ResponseWriter, r *http.Request) error {
	var b body
	defer s.release(&b)
	session := s.open(w, r, &b.room)
	defer session.Close()
	records, err := session.FinishedImports()
	if err != nil {
		return err
	}
	return s.writeJSON(w, records)
}

// recordImport serves POST /v1/imports.
func (s *Server) recordImport(w http.ResponseWriter, r *http.Request) error {
	b := body{room: room{Conn: httpconn.Of(r)}}
	defer s.release(&b)
	if err := s.readBody(r, &b, "record", maxImportRecord); err != nil {
		return validate.BadRequest(err)
	}
	session := s.open(w, r, &b.room)
	defer session.Close()
	if err := session.RecordImport(b.bytes); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
