package httpapi

import (
	"net/http"
	"strconv"
	"sync"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/errclass"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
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
	body      body // of a PUT or PATCH
	needs     service.Needs
	db        namespace.ID
	session   *service.Session // nil until the request is read
	header    []byte           // lines that a reply gives
	selects   bool             // a GET is not simply for the value

	typ collection.Type // what a PUT stores
}

var exchanges = sync.Pool{New: func() any { return &exchange{body: body{bytes: make([]byte, 0, 4<<10)}} }}

// free makes x ready for its next use.
func (s *Server) free(x *exchange) {
	if x.session != nil {
		x.session.Close()
	}
	s.release(&x.body)
	if cap(x.body.bytes) > maxKept {
		x.body.bytes = nil
	}
	*x = exchange{key: x.key[:0], body: body{bytes: x.body.bytes[:0]}, header: x.header[:0]}
	exchanges.Put(x)
}

// onKey returns the handler of a method of /v1/kv/{key}.
func (s *Server) onKey(verb kv.Verb, serve func(http.ResponseWriter, *http.Request, *exchange) error) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		x := exchanges.Get().(*exchange)
		defer s.free(x)
		x.key = append(x.key, r.URL.Path[len(keyPrefix):]...)
		x.op.Verb = verb
		x.op.Key = x.key
		err := s.readKeyRequest(r, x)
		if err == nil {
			err = serve(w, r, x)
		}
		if err != nil { // it is answered here, for it may refer to x
			f := asFailure(err)
			f.key = x.key
			s.fail(w, r, f)
		}
		return nil
	}
}

// readKeyRequest sets x to what requests of all methods have in common.
func (s *Server) readKeyRequest(r *http.Request, x *exchange) error {
	if err := validate.Key(x.key, s.limits.Key); err != nil {
		return err
	}
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	if query == nil && plain(r.Header) {
		return nil
	}
	if x.needs, err = parseNeeds(r.Header, query); err != nil {
		return err
	}
	if x.db, err = s.parseDatabase(query); err != nil {
		return err
	}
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
		name, err := alike("type is given twice", query["type"])
		if err != nil {
			return err
		}
		if x.typ, err = service.ParseType(name); err != nil {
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
	var reply *node.Reply
	if x.typ == collection.String {
		if err := s.readBody(r, &x.body, "value", s.service.MaxValue()); err != nil {
			return err
		}
		x.op.Value = x.body.bytes
		reply = s.do(w, r, x)
	} else {
		if err := s.readBody(r, &x.body, "JSON", s.service.DocumentLimit(jsonvalue.Expansion*s.limits.Value)); err != nil {
			return err
		}
		importing, cancel := loading(r)
		defer cancel()
		reply = s.sessionOf(w, r, x).PutCollection(importing, x.op, x.typ, x.body.bytes)
	}
	if err := s.tell(w, r, x, reply); err != nil {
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
	if err := s.tell(w, r, x, s.do(w, r, x)); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// getKey serves GET and HEAD of a key.
func (s *Server) getKey(w http.ResponseWriter, r *http.Request, x *exchange) error {
	reply := s.do(w, r, x)
	if err := s.tell(w, r, x, reply); err != nil {
		return err
	}
	typeName, err := jsonvalue.Render(&reply.Entry)
	if err != nil {
		return err
	}
	if typeName != "" {
		w.Header()[headerType] = []string{typeName}
	}
	x.body.room.Conn.AddHeader(w, sandbox)
	if x.selects {
		return s.writeSelected(w, r, &reply.Entry)
	}
	s.writeValue(w, r, &reply.Entry)
	return nil
}

// sessionOf opens the session of an exchange.
func (s *Server) sessionOf(w http.ResponseWriter, r *http.Request, x *exchange) *service.Session {
	x.session = s.open(w, r, &x.body.room)
	x.session.DB = x.db
	x.session.Needs = x.needs
	x.session.Copies = 1
	if x.selects { // The value is cloned.
		x.session.Copies = 2
	}
	return x.session
}

func (s *Server) do(w http.ResponseWriter, r *http.Request, x *exchange) *node.Reply {
	return s.sessionOf(w, r, x).Do(&x.op)
}

// tell sets the headers that come from a reply, and returns its failure.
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
	if reply.Err != nil {
		return failureOf(&x.op, reply, x.session)
	}
	return nil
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
