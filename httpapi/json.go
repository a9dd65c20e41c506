package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
)

// writeJSON answers with 200 and a document.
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

// textOrBytes returns b for the two members of a document that a key or value
// may stand in: the first where it is UTF-8, else the second.
func textOrBytes(b []byte) (string, []byte) {
	if utf8.Valid(b) {
		return string(b), nil
	}
	return "", b
}

// writeAs answers with 200 and a body. It returns nil, for handlers to return.
func (s *Server) writeAs(w http.ResponseWriter, contentType []string, body []byte) error {
	w.Header()["Content-Type"] = contentType
	s.write(w, body)
	return nil
}

// readJSON reads the body of a batch into b, and returns a decoder of it. what is as for readBody.
func (s *Server) readJSON(r *http.Request, b *body, what string) (*json.Decoder, error) {
	if err := s.readBody(r, b, what, s.limits.BatchBytes); err != nil {
		return nil, err
	}
	text, err := jsonvalue.CheckText(b.bytes)
	return json.NewDecoder(bytes.NewReader(text)), err
}
