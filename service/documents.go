package service

import (
	"cmp"
	"net/http"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/entryjson"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/errclass"
)

// This file converts between the node's types and the documents of package client.

// The content types of values that were stored without one.
const (
	TextType   = "text/plain; charset=utf-8"
	BinaryType = entryjson.BinaryType
)

// ETag returns the strong entity tag of a version.
func ETag(v kv.Version) string { return `"` + v.String() + `"` }

// BatchOp returns the operation for an element of a batch.
func (s *Service) BatchOp(e *client.BatchOp) (op kv.Op, err error) {
	for _, verb := range [...]kv.Verb{kv.Get, kv.Put, kv.Delete} {
		if e.Op == verb.String() {
			op.Verb = verb
		}
	}
	if op.Verb == 0 {
		return op, validate.Invalid("op %q: want get, put or delete", e.Op)
	}
	if e.TTL != "" {
		if err := CheckTakesTTL(op.Verb); err != nil {
			return op, err
		}
	}
	if op.Verb == kv.Delete && hasValue(e) { // It may be meant as a condition.
		return op, validate.Invalid("value does not apply to delete; to delete a key only if it has that value, use a transaction")
	}
	if op.Key, err = either("key", e.Key, e.KeyB64); err != nil || op.Verb != kv.Put {
		return op, err
	}
	if op.Value, err = either("value", e.Value, e.ValueB64); err == nil && e.TTL != "" {
		op.Expires, err = s.Expiry(e.TTL)
	}
	op.ContentType = cmp.Or(e.ContentType, DefaultType(e.ValueB64))
	return op, err
}

// hasValue reports whether an element of a batch has a value that is not empty.
func hasValue(e *client.BatchOp) bool {
	hasText := e.Value != nil && *e.Value != ""
	return hasText || len(e.ValueB64) > 0
}

// CheckTakesTTL returns an error for the operations that cannot apply a TTL.
func CheckTakesTTL(verb kv.Verb) error {
	switch {
	case !verb.IsWrite():
		return validate.ErrTTLOnRead
	case verb == kv.Delete:
		return validate.Invalid("a TTL does not apply to delete; to delete a key later, run the command EXPIRE")
	}
	return nil
}

// either returns the contents of a pair of members such as key and key_b64.
func either(name string, text *string, b64 []byte) ([]byte, error) {
	switch {
	case text != nil && b64 != nil:
		return nil, validate.Invalid("%s and %[1]s_b64 are both given", name)
	case text != nil:
		return []byte(*text), nil
	case b64 != nil:
		return b64, nil
	}
	return nil, validate.Invalid("neither %s nor %[1]s_b64 is given", name)
}

// DefaultType returns the content type of a value in JSON that has none, given its value_b64 member.
func DefaultType(b64 []byte) string {
	if b64 != nil {
		return BinaryType
	}
	return TextType
}

// BatchResult returns the result of an element of a batch. If it has failed, reply.Err says why, and the
// caller sets Error. ValueB64 may refer to the reply's value.
func BatchResult(op *kv.Op, reply *node.Reply) client.BatchResult {
	r := client.BatchResult{Op: op.Verb.String(), Status: http.StatusNoContent}
	e := &reply.Entry
	r.Key, r.KeyB64 = jsonvalue.TextOrBytes(op.Key)
	if reply.Err == nil && op.Verb == kv.Get {
		r.Type, reply.Err = jsonvalue.Render(e)
	}
	switch {
	case reply.Err != nil:
		code, _ := errclass.Of(reply.Err, false)
		r.Status = code.Status
	case op.Verb == kv.Get:
		r.Status = http.StatusOK
		r.ETag = ETag(e.Version)
		r.Value, r.ValueB64 = jsonvalue.TextOrBytes(e.Value)
	case op.Verb == kv.Put:
		r.ETag = ETag(e.Version)
		if !reply.Existed {
			r.Status = http.StatusCreated
		}
	}
	return r
}

// KeyInfo describes an entry of a listing.
func KeyInfo(e *node.Listed) client.KeyInfo {
	info := client.KeyInfo{ETag: ETag(e.Version), Size: e.Size}
	if t := collection.TypeOf(e.ContentType); t != collection.String {
		info.Type = t.String()
	}
	if e.Expires != 0 {
		info.Expires = new(validate.ExpiryTime(e.Expires))
	}
	if utf8.Valid(e.Key) {
		info.Key = string(e.Key)
	} else {
		info.KeyB64 = e.Key
	}
	return info
}
