package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"sync"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/errclass"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// maxKept is the largest buffer that an exchange keeps for its next use, in
// bytes.
const maxKept = 64 << 10

// exchange is what serving one request for one key needs. It is used again.
type exchange struct {
	op        kv.Op
	condition kv.Condition
	key       []byte
	value     []byte // the body of a PUT or PATCH; where a GET's value may go
	header    []byte // lines that a reply gives
	selects   bool   // a GET is not simply for the value

	typ collection.Type // what a PUT stores
}

var exchanges = sync.Pool{New: func() any { return &exchange{value: make([]byte, 0, 4<<10)} }}

// free makes x ready for its next use.
func (x *exchange) free() {
	if cap(x.value) > maxKept {
		x.value = nil
	}
	*x = exchange{key: x.key[:0], value: x.value[:0], header: x.header[:0]}
	exchanges.Put(x)
}

// onKey returns the handler of a method of /v1/kv/{key}.
func (s *Server) onKey(verb kv.Verb, serve func(http.ResponseWriter, *http.Request, *exchange) error) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		x := exchanges.Get().(*exchange)
		x.key = append(x.key, r.URL.Path[len(keyPrefix):]...)
		x.op.Verb, x.op.Key = verb, x.key
		err := s.readKeyRequest(r, x)
		if err == nil {
			err = serve(w, r, x)
		}
		if err != nil { // it is answered here, for it may refer to x
			f := asFailure(err)
			f.key = x.key
			s.fail(w, r, f)
		}
		x.free()
		return nil
	}
}

// readKeyRequest sets x to what requests of all methods have in common.
func (s *Server) readKeyRequest(r *http.Request, x *exchange) error {
	if err := s.limits.checkKey(x.key); err != nil {
		return err
	}
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	if query == nil && plain(r.Header) {
		return nil
	}
	need, err := parseNeeds(r.Header, query)
	if err != nil {
		return err
	}
	x.op.Need = need.of(x.op.Verb)
	restoreETags(r)
	conditional, err := parseCondition(r.Header, &x.condition)
	if err != nil {
		return err
	}
	if !x.op.Verb.IsWrite() {
		x.selects = selects(r.Header)
		return nil
	}
	if conditional {
		x.op.If = &x.condition
	}
	if err := s.checkDemands(r, true); err != nil {
		return err
	}
	if query.Has("type") && x.op.Verb == kv.Put {
		if x.typ, err = parseType(query.Get("type")); err != nil {
			return err
		}
	}
	x.op.Expires, err = s.requestExpiry(r.Header, query)
	if x.op.Expires != 0 && x.op.Verb == kv.Delete {
		return invalid("DELETE does not accept ThunderDB-TTL or ttl")
	}
	return err
}

// plain reports whether a request has only headers that most have, and that change
// nothing of what it means: one look at each takes less time than to ask for all others.
func plain(h http.Header) bool {
	for name := range h {
		switch name {
		case "Accept", "Accept-Encoding", "Authorization", "Connection", "Content-Length", "Content-Type", "User-Agent":
		default:
			return false
		}
	}
	return true
}

// putKey serves PUT of a key. Without ?type=, the body is stored as it is, whatever its media type says.
func (s *Server) putKey(w http.ResponseWriter, r *http.Request, x *exchange) error {
	x.op.ContentType = r.Header.Get("Content-Type")
	if err := checkContentType(x.op.ContentType); err != nil {
		return err
	}
	b := body{bytes: x.value}
	defer s.release(&b)
	var err error
	var large bool
	if x.typ == collection.String {
		err = s.readBody(r, &b, "value", s.limits.Value)
		x.op.Value = b.bytes
	} else {
		large, err = s.readCollection(r, &b, x)
	}
	x.value = b.bytes
	if err != nil {
		return err
	}
	var reply node.Reply
	if large {
		reply = s.putLarge(r, x, b.bytes)
	} else {
		reply = s.do(r, &x.op, nil)
	}
	if err := s.tell(w, r, x, &reply); err != nil {
		return err
	}
	if reply.Existed {
		w.WriteHeader(http.StatusNoContent)
	} else {
		w.WriteHeader(http.StatusCreated)
	}
	return nil
}

// deleteKey serves DELETE of a key, which is no error where the key is absent.
func (s *Server) deleteKey(w http.ResponseWriter, r *http.Request, x *exchange) error {
	reply := s.do(r, &x.op, nil)
	if err := s.tell(w, r, x, &reply); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// getKey serves GET and HEAD of a key.
func (s *Server) getKey(w http.ResponseWriter, r *http.Request, x *exchange) error {
	reply := s.do(r, &x.op, x.value)
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	for size := x.answerSize(&reply); !s.fits(&kept, size); size = x.answerSize(&reply) {
		reply = node.Reply{} // it waits without the value
		if err := s.afford(httpconn.Context(r), &kept, size); err != nil {
			return err
		}
		reply = s.do(r, &x.op, x.value)
	}
	if err := s.tell(w, r, x, &reply); err != nil {
		return err
	}
	typeName, err := jsonvalue.Render(&reply.Entry)
	if err != nil {
		return err
	}
	if typeName != "" {
		w.Header()[headerType] = []string{typeName}
	}
	kept.Conn.AddHeader(w, sandbox)
	if x.selects {
		return s.writeSelected(w, r, &reply.Entry)
	}
	s.writeValue(w, r, &reply.Entry)
	if value := reply.Entry.Value; len(value) > cap(x.value) && len(value) <= maxKept {
		x.value = make([]byte, 0, min(maxKept, 2*len(value))) // so that the next one fits
	}
	return nil
}

// answerSize returns how much memory the answer to a GET takes.
func (x *exchange) answerSize(reply *node.Reply) int {
	if x.selects { // it is copied
		return 2 * servedSize(&reply.Entry)
	}
	return servedSize(&reply.Entry)
}

// do has the node perform an operation, one that reads a value once that may be. The reply's error
// is a failure.
func (s *Server) do(r *http.Request, op *kv.Op, dst []byte) (reply node.Reply) {
	ctx := s.deadline(r)
	defer ctx.End()
	if op.Verb == kv.Get || op.Verb == kv.Update {
		reply = s.read(ctx, op, dst)
	} else {
		reply = s.node.Do(ctx, namespace.ID(0).Op(op), dst)
	}
	if reply.Err != nil {
		reply.Err = failureOf(op, &reply, until(ctx))
	}
	return reply
}

func (s *Server) read(ctx context.Context, op *kv.Op, dst []byte) node.Reply {
	taken, err := s.reading.begin(ctx, 1)
	if err != nil {
		return node.Reply{Result: kv.Result{Err: err}}
	}
	txn.Of(s.node).Inline(op)
	reply := s.node.Do(ctx, namespace.ID(0).Op(op), dst)
	txn.Inlined(op, &reply.Result)
	s.reading.end(taken)
	s.memory.Largest.Saw(len(reply.Entry.Value))
	return reply
}

// tell sets the headers that come from a reply, and returns its error.
func (s *Server) tell(w http.ResponseWriter, r *http.Request, x *exchange, reply *node.Reply) error {
	e := &reply.Entry
	if reply.Err != nil {
		code, _ := errclass.Of(reply.Err, false)
		judged := code.Status == http.StatusNotFound || code.Status == http.StatusPreconditionFailed
		switch {
		case !judged: // something went wrong, and e says nothing of the key
			e = nil
		case e.Deleted:
			w.Header()[headerDeleted] = []string{"true"}
		}
	}
	if e != nil && (e.Deleted || e.Version.IsZero()) {
		e = nil
	}
	x.header = appendReply(x.header, reply, x.op.Verb.IsWrite(), e)
	httpconn.Of(r).AddHeader(w, x.header)
	return reply.Err
}

// maxSniffed is the size in bytes up to which net/http counts a body itself.
const maxSniffed = 2048

// writeValue writes an entry's value and what stands with it in the header.
func (s *Server) writeValue(w http.ResponseWriter, r *http.Request, e *kv.Entry) {
	h := w.Header()
	h["Content-Type"] = contentType(e)
	head := r.Method == http.MethodHead
	if head || len(e.Value) > maxSniffed {
		h["Content-Length"] = []string{strconv.Itoa(len(e.Value))}
	}
	w.WriteHeader(http.StatusOK)
	if !head {
		s.write(w, e.Value)
	}
}

// contentType returns the header that says what an entry's value is.
func contentType(e *kv.Entry) []string {
	if e.ContentType == "" {
		return valueBinary
	}
	return []string{e.ContentType}
}
