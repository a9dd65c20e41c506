package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
)

// writeJSON sends a JSON document with status 200.
func (s *Server) writeJSON(w http.ResponseWriter, document any) error {
	body, err := marshal(document)
	if err != nil {
		return err
	}
	return s.writeAs(w, valueJSON, body)
}

// marshal encodes a document and ends it with a newline. Unlike json.Marshal
// it leaves <, > and & as they are.
func marshal(document any) ([]byte, error) {
	var body bytes.Buffer
	e := json.NewEncoder(&body)
	e.SetEscapeHTML(false)
	if err := e.Encode(document); err != nil {
		return nil, fmt.Errorf("encode %T: %w", document, err)
	}
	return body.Bytes(), nil
}

// textOrBytes returns b as a string if it is valid UTF-8, and otherwise as bytes. The results fill a pair of JSON
// fields such as key and key_b64.
func textOrBytes(b []byte) (string, []byte) {
	if utf8.Valid(b) {
		return string(b), nil
	}
	return "", b
}

// writeAs sends body with status 200. It always returns nil, so that a handler can return its result.
func (s *Server) writeAs(w http.ResponseWriter, contentType []string, body []byte) error {
	w.Header()["Content-Type"] = contentType
	s.write(w, body)
	return nil
}

// readJSON reads a batch's body into b, and returns its text. The argument what names the body in errors.
func (s *Server) readJSON(r *http.Request, b *body, what string) ([]byte, error) {
	if err := s.readBody(r, b, what, s.limits.BatchBytes); err != nil {
		return nil, err
	}
	return jsonvalue.CheckText(b.bytes)
}
