package httpapi

import (
	"net/http"
	"strconv"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/strictjson"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

// The names of the update functions that PATCH uses.
const (
	funcAdd    = "add"
	funcAppend = "append"
)

// Functions returns the update functions that implement PATCH. They must be registered in the node.Config of the
// node behind a [Server].
func Functions() map[string]kv.Func {
	return map[string]kv.Func{funcAdd: onStrings(kv.Add), funcAppend: onStrings(kv.Append)}
}

// patchKey serves PATCH of a key. The body is a [client.Patch], whatever its media type says. Without a body, it
// renews the key.
func (s *Server) patchKey(w http.ResponseWriter, r *http.Request, x *exchange) error {
	err := s.readValue(r, &x.body, "change", s.service.MaxValue())
	if err != nil {
		return err
	}
	if len(x.body.bytes) == 0 {
		return s.renewKey(w, r, x)
	}
	if x.op.Change, err = readChange(x.body.bytes); err != nil {
		return validate.BadRequest(err)
	}
	reply := s.do(w, r, x)
	if err := s.setReplyHeaders(w, r, x, reply); err != nil {
		return err
	}
	if len(reply.Entry.Value) == 0 || grantOf(w).Check(auth.Read) != nil {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	return s.writeAs(w, valueText, reply.Entry.Value)
}

func (s *Server) renewKey(w http.ResponseWriter, r *http.Request, x *exchange) error {
	if x.op.Expires == 0 {
		return invalid("PATCH needs a ttl to renew the key, or else a body; %v", errPatch)
	}
	if err := s.setReplyHeaders(w, r, x, s.sessionOf(w, r, x).Renew(&x.op)); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// readChange parses the JSON body of a PATCH.
func readChange(doc []byte) (*kv.Change, error) {
	doc, err := jsonvalue.CheckText(doc)
	if err != nil {
		return nil, err
	}
	var p client.Patch
	// Even an identical operation must not be repeated, because the client may expect it to apply twice.
	if strictjson.Decode(doc, &p) != nil || strictjson.CountValues(doc) != 1 {
		return nil, errPatch
	}
	return ChangeOf(&p)
}

// ChangeOf converts p to a kv.Change. It fails unless p sets exactly one operation.
func ChangeOf(p *client.Patch) (*kv.Change, error) {
	var all []kv.Change
	ask := func(name string, arg []byte) { all = append(all, kv.Change{Func: name, Args: [][]byte{arg}}) }
	if p.Add != nil {
		ask(funcAdd, strconv.AppendInt(nil, *p.Add, 10))
	}
	if p.Append != nil {
		ask(funcAppend, []byte(*p.Append))
	}
	if p.AppendB64 != nil {
		ask(funcAppend, p.AppendB64)
	}
	if len(all) != 1 {
		return nil, errPatch
	}
	return &all[0], nil
}

var errPatch = invalid(`want one JSON operation: {"add":1} with a 64-bit integer, {"append":"text"} or {"append_b64":"AP8="}`)

// onStrings returns a function that is like f, but refuses collections.
func onStrings(f kv.Func) kv.Func {
	return func(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
		if old != nil {
			if t := collection.TypeOf(old.ContentType); t != collection.String {
				return nil, nil, kv.Refusal("the key holds a " + t.String() + ", and add and append need a string; use POST /v1/command")
			}
		}
		return f(old, args, now)
	}
}
