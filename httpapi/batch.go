package httpapi

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/rawjson"
	"github.com/thunderdb/thunderdb/internal/base/strictjson"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// batch serves POST /v1/batch. It sends each result as soon as it has it.
func (s *Server) batch(w http.ResponseWriter, r *http.Request) error {
	var b body
	defer s.release(&b)
	needs, err := requestNeeds(r)
	var doc []byte
	if err == nil {
		doc, err = s.readJSON(r, &b, "batch")
	}
	if err != nil {
		return validate.BadRequest(err)
	}
	session := s.open(w, r, &b.room)
	defer session.Close()
	if err := session.ReserveBatch(s.maxOps(&b, '{')); err != nil {
		return err
	}
	ops, err := s.readBatch(doc)
	if err != nil {
		return validate.BadRequest(err)
	}
	session.Needs = needs
	session.Copies = 1 + replyCopies
	w.Header()["Content-Type"] = valueJSON
	out := bufio.NewWriterSize(w, 32<<10)
	separator := ""
	_ = out.WriteByte('[') // Flush returns the first error
	err = session.DoAll(ops, func(op *kv.Op, reply *node.Reply) {
		result := service.BatchResult(op, reply)
		if reply.Err != nil {
			s.service.Sizes.Note("http", reply.Err)
			f := failureOf(op, reply, session).blameRevocation(r)
			result.Error, result.Until = f.describe()
			if isRevocation(f.err) {
				code, _ := f.classify()
				result.Status = code.Status
			}
		}
		doc, err := marshal(result)
		if err != nil {
			s.logger.Error("batch result could not be encoded", "error", err)
		}
		_, _ = out.WriteString(separator)
		_, _ = out.Write(bytes.TrimSuffix(doc, []byte("\n")))
		separator = ","
	})
	if err != nil {
		return err
	}
	_, _ = out.WriteString("]\n")
	return out.Flush()
}

// maxOps returns an upper bound of the operations in a body, each of which contains the byte mark.
func (s *Server) maxOps(b *body, mark byte) int {
	return min(s.limits.BatchOps, bytes.Count(b.bytes, []byte{mark}))
}

// readBatch decodes the operations of a batch.
func (s *Server) readBatch(doc []byte) ([]kv.Op, error) {
	elements := json.NewDecoder(bytes.NewReader(doc))
	elements.DisallowUnknownFields() // Otherwise a misspelled ttl would be silently ignored.
	if begin, err := elements.Token(); err != nil || begin != json.Delim('[') {
		return nil, errors.New("want a JSON array of operations")
	}
	var ops []kv.Op
	for i := 0; elements.More(); i++ {
		if i == s.limits.BatchOps {
			return nil, validate.Errorf(client.ErrTooLarge, "the batch has more operations than the limit of %d", s.limits.BatchOps)
		}
		op, err := s.readBatchOp(elements)
		if err != nil && endsEarly(elements, err) {
			return nil, errors.New("the JSON does not end with ]")
		}
		if err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
		ops = append(ops, op)
	}
	if err := endOfJSON(elements, json.Delim(']')); err != nil {
		return nil, err
	}
	return ops, strictjson.CheckRepeats(doc)
}

// endsEarly reports whether a decoding error means that the input ended before the next element. Since Go 1.27,
// Decoder.More returns true for such truncated input.
func endsEarly(d *json.Decoder, err error) bool {
	_, syntax := errors.AsType[*json.SyntaxError](err)
	rest, _ := io.ReadAll(d.Buffered()) // Reading from memory cannot fail.
	return syntax && len(bytes.TrimSpace(rest)) == 0
}

// plainType rewrites a JSON type error so that it names its field and no Go types, and returns other errors unchanged. It
// relies on a batch operation being an object whose fields are strings, except for ttl.
func plainType(err error) error {
	if _, isBase64 := errors.AsType[base64.CorruptInputError](err); isBase64 {
		return fmt.Errorf("key_b64 or value_b64: %w", err)
	}
	wrong := (*json.UnmarshalTypeError)(nil)
	switch {
	case !errors.As(err, &wrong):
		return err
	case wrong.Field == "":
		return fmt.Errorf("want a JSON object, not a %s", wrong.Value)
	}
	name := wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:]
	return fmt.Errorf("%s: want a JSON string, not a %s", name, wrong.Value)
}

// endOfJSON returns an error unless the delimiter end is the only remaining input.
func endOfJSON(d *json.Decoder, end json.Delim) error {
	if token, err := d.Token(); err != nil || token != end {
		return fmt.Errorf("the JSON does not end with %s", end)
	}
	return strictjson.CheckEnd(d)
}

// readBatchOp decodes the next element of a batch.
func (s *Server) readBatchOp(elements *json.Decoder) (kv.Op, error) {
	var e struct {
		client.BatchOp
		TTL jsonTTL `json:"ttl"`
	}
	if err := plainType(elements.Decode(&e)); err != nil {
		return kv.Op{}, err
	}
	op, err := s.service.BatchOp(&e.BatchOp)
	if err != nil || !e.TTL.isGiven {
		return op, err
	}
	if err := service.CheckTakesTTL(op.Verb); err != nil {
		return op, err
	}
	op.Expires, err = s.service.Expiry(e.TTL.text)
	return op, err
}

// jsonTTL is the ttl of a batch operation, which is a string or a number.
type jsonTTL struct {
	text    string
	isGiven bool // An empty string is an error, unlike null.
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *jsonTTL) UnmarshalJSON(value []byte) error {
	switch {
	case rawjson.IsString(value):
		*t = jsonTTL{text: string(rawjson.Unquote(value)), isGiven: true}
	case rawjson.IsNumber(value):
		*t = jsonTTL{text: string(value), isGiven: true}
	case string(value) != "null":
		return fmt.Errorf("ttl: %w", validate.ErrTTLType)
	}
	return nil
}
