package httpapi

import (
	"net/http"
	"strconv"
	"sync"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/errclass"
)

// maxKept is the largest buffer that an exchange keeps for its next use, in
// bytes.
const maxKept = 64 << 10

// exchange holds the state and buffers of a single-key request. Exchanges are pooled.
type exchange struct {
	op        kv.Op
	condition kv.Condition
	key       []byte
	body      body // the body of a PUT or PATCH
	needs     service.Needs
	db        namespace.ID
	session   *service.Session // nil until the request has been parsed
	header    []byte           // the response header lines built from the reply
	selects   bool             // true for a GET with a precondition or a Range header

	typ collection.Type // the data type that a PUT stores
}

var exchanges = sync.Pool{New: func() any { return &exchange{body: body{bytes: make([]byte, 0, 4<<10)}} }}

// free releases x's session and memory, and returns x to the pool.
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
		if err != nil { // Respond before x is freed, because the error may refer to its buffers.
			f := asFailure(err)
			f.key = x.key
			f.err = withListingAdvice(f, r)
			s.fail(w, r, f)
		}
		return nil
	}
}

// readKeyRequest validates the key, and parses the request's headers and query parameters into x.
func (s *Server) readKeyRequest(r *http.Request, x *exchange) error {
	if err := validate.Key(x.key, s.limits.Key); err != nil {
		return err
	}
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	if query == nil && hasOnlyCommonHeaders(r.Header) {
		return nil
	}
	x.needs, err = parseNeeds(r.Header, query)
	if err != nil {
		return err
	}
	x.db, err = parseDatabase(query)
	if err != nil {
		return err
	}
	restoreETags(r)
	conditional, err := parseCondition(r.Header, &x.condition)
	if err != nil {
		return err
	}
	if !x.op.Verb.IsWrite() {
		x.selects = selects(r.Header)
		return checkNoTTL(query)
	}
	if conditional {
		x.op.If = &x.condition
	}
	if err := s.checkWriteHeaders(r, true); err != nil {
		return err
	}
	if query.Has("type") && x.op.Verb == kv.Put {
		x.typ, err = service.ParseType(query.Get("type"))
		if err != nil {
			return err
		}
	}
	x.op.Expires, err = s.requestExpiry(r.Header, query)
	if x.op.Expires != 0 && x.op.Verb == kv.Delete {
		return invalid("DELETE does not accept ThunderDB-TTL or ttl")
	}
	return err
}

// hasOnlyCommonHeaders reports whether all headers are common ones that set no option. This fast path is cheaper
// than looking up every header that does set one.
func hasOnlyCommonHeaders(h http.Header) bool {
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
		if err := s.readValue(r, &x.body, "value", s.service.MaxValue()); err != nil {
			return err
		}
		x.op.Value = x.body.bytes
		reply = s.do(w, r, x)
	} else {
		if err := s.readValue(r, &x.body, "JSON", s.service.DocumentLimit(jsonvalue.Expansion*s.limits.Value)); err != nil {
			return err
		}
		importing, cancel := loadContext(httpconn.Context(r), r)
		defer cancel()
		reply = s.sessionOf(w, r, x).PutCollection(importing, x.op, x.typ, x.body.bytes)
	}
	if err := s.setReplyHeaders(w, r, x, reply); err != nil {
		return err
	}
	if reply.Existed {
		w.WriteHeader(http.StatusNoContent)
	} else {
		w.WriteHeader(http.StatusCreated)
	}
	return nil
}

// deleteKey serves DELETE of a key. Deleting a missing key succeeds.
func (s *Server) deleteKey(w http.ResponseWriter, r *http.Request, x *exchange) error {
	if err := s.setReplyHeaders(w, r, x, s.do(w, r, x)); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// getKey serves GET and HEAD of a key.
func (s *Server) getKey(w http.ResponseWriter, r *http.Request, x *exchange) error {
	reply := s.do(w, r, x)
	if err := s.setReplyHeaders(w, r, x, reply); err != nil {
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

// sessionOf opens x.session with the request's database and consistency level, and returns it.
func (s *Server) sessionOf(w http.ResponseWriter, r *http.Request, x *exchange) *service.Session {
	x.session = s.open(w, r, &x.body.room)
	s.awaitJoin()
	x.session.DB = x.db
	x.session.Needs = x.needs
	x.session.Copies = 1
	if x.selects { // The value is cloned.
		x.session.Copies = 2
	}
	return x.session
}

// awaitJoin gives a node that has just started up to a second to join its cluster, so that a client of a new cluster
// gets an answer instead of a 503. The node's clock does the waiting; see [node.Node.Now].
func (s *Server) awaitJoin() {
	if s.node.Serves() != nil {
		s.now()
	}
}

func (s *Server) do(w http.ResponseWriter, r *http.Request, x *exchange) *node.Reply {
	return s.sessionOf(w, r, x).Do(&x.op)
}

// setReplyHeaders sets the response headers from a reply, and returns the reply's error, if any.
func (s *Server) setReplyHeaders(w http.ResponseWriter, r *http.Request, x *exchange, reply *node.Reply) error {
	e := &reply.Entry
	if reply.Err != nil {
		code, _ := errclass.Of(reply.Err, false)
		describesKey := code.Status == http.StatusNotFound || code.Status == http.StatusPreconditionFailed
		switch {
		case !describesKey: // The operation failed, so e does not describe the key.
			e = nil
		case e.Deleted:
			w.Header()[headerDeleted] = []string{"true"}
		}
	}
	x.header = appendReply(x.header, reply, x.op.Verb.IsWrite())
	if e != nil && !e.Deleted && !e.Version.IsZero() {
		x.header = appendEntryHeaders(x.header, e)
	}
	httpconn.Of(r).AddHeader(w, x.header)
	if reply.Err != nil {
		return failureOf(&x.op, reply, x.session)
	}
	return nil
}

// maxSniffed is the largest body, in bytes, for which net/http sets Content-Length automatically.
const maxSniffed = 2048

// writeValue sends an entry's value with its Content-Type and Content-Length.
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

// contentType returns the Content-Type header for an entry's value.
func contentType(e *kv.Entry) []string {
	if e.ContentType == "" {
		return valueBinary
	}
	return []string{e.ContentType}
}
