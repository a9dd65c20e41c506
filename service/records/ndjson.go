package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// jsonParser parses one client.Record per line. It exploits that most fields are strings, and is several times
// faster than encoding/json. It also rejects invalid Unicode, which encoding/json would silently replace.
type jsonParser struct {
	lines   *ingest.Lines
	service *service.Service
	reserve func(bytes int) error
	db      namespace.ID                      // the default database
	onlyDB  *ingest.DatabaseCheck             // nil if a record may name another
	started bool                              // the first lines were checked for that
	members [len(ingest.RecordMembers)][]byte // field values in the order of ingest.RecordMembers; nil if absent
	space   []byte                            // scratch buffer for unescaped and base64-decoded strings
	typ     string                            // the last content type, cached because it rarely changes
	isJSON  bool                              // whether the "value" field is raw JSON rather than a string
	piece   piece                             // set if the last record is part of a large collection
	dry     bool                              // set if large collections are only checked
}

var (
	errNotObject = ingest.BadLine(errors.New("expected one complete JSON object per line; for indented JSON or an array, use thunderdb import or jq -c"))
	errNotString = ingest.BadLine(errors.New("expected a JSON string"))
	errBadEscape = ingest.BadLine(errors.New("a JSON string has a bad escape"))
	errLineUTF8  = ingest.BadLine(jsonvalue.ErrNotUTF8)
)

func (p *jsonParser) Next(rec *node.Record) error {
	if p.onlyDB != nil && !p.started {
		p.started = true
		if err := p.onlyDB.AddAhead(p.lines); err != nil {
			return err
		}
	}
	p.space = ingest.Reuse(p.space)
	for {
		line, err := p.lines.Line()
		rec.Line = p.lines.Number()
		if err != nil {
			return err
		}
		if ingest.Blank(line) {
			continue
		}
		if err := p.object(line); !utf8.Valid(line) && (err != nil || !p.onlyContentTypeIsBinary()) {
			return errLineUTF8
		} else if err != nil {
			return err
		}
		if err := p.record(rec); err != nil {
			return ingest.BadLine(err)
		}
		db, err := p.database()
		if err != nil {
			return ingest.BadLine(err)
		}
		if p.onlyDB != nil {
			if err := p.onlyDB.Add(line); err != nil {
				return err
			}
		}
		return accept(rec, p.service, db)
	}
}

// database returns the database of the current record.
func (p *jsonParser) database() (namespace.ID, error) {
	text := p.members[ingest.MemberDB]
	if text == nil {
		return p.db, nil
	}
	return validate.Database(string(text))
}

// onlyContentTypeIsBinary reports whether all other members are UTF-8. Releases up to 85f0f7e exported a content
// type's bytes unchanged.
func (p *jsonParser) onlyContentTypeIsBinary() bool {
	for i, member := range p.members {
		if i != ingest.MemberContentType && !utf8.Valid(member) {
			return false
		}
	}
	return true
}

// record fills rec from the parsed fields.
func (p *jsonParser) record(rec *node.Record) (err error) {
	m := &p.members
	if rec.Key, err = p.choose("key", m[0], m[1]); err != nil {
		return err
	}
	if err := p.value(rec); err != nil {
		return err
	}
	rec.Expires = 0
	rec.Version = kv.Version{}
	if m[7] != nil {
		if rec.Version, err = kv.ParseVersion(string(m[7])); err != nil {
			return fmt.Errorf("version %w", err)
		}
	}
	switch {
	case m[5] != nil && m[6] != nil:
		return errors.New("expires and ttl are both given")
	case m[5] != nil:
		at, err := validate.Timestamp(string(m[5]))
		if err != nil {
			return fmt.Errorf("expires %q: %w", m[5], err)
		}
		if rec.Expires, err = validate.Expiry(at); err != nil {
			return fmt.Errorf("expires %q: %w", m[5], err)
		}
	case m[6] != nil:
		rec.Expires, err = p.service.Expiry(string(m[6]))
	}
	e := kv.Entry{Value: rec.Value, ContentType: rec.ContentType}
	collection.SetKeyExpiry(&e, rec.Expires)
	rec.Value = e.Value
	rec.Expires = e.Expires
	return err
}

// value sets the value and content type of rec.
func (p *jsonParser) value(rec *node.Record) (err error) {
	m := &p.members
	t := collection.String
	if m[ingest.MemberType] != nil {
		if t, err = service.ParseType(string(m[ingest.MemberType])); err != nil {
			return err
		}
	}
	p.piece, err = parsePiece(m[ingest.MemberPart], m[ingest.MemberMore])
	if err != nil {
		return err
	}
	if t != collection.String {
		if m[ingest.MemberElements] == nil || m[2] != nil || m[3] != nil || m[ingest.MemberContentType] != nil || m[ingest.MemberTypeB64] != nil {
			return fmt.Errorf("a %s needs elements, and no value, value_b64 or content_type", t)
		}
		return p.collection(rec, t)
	}
	if m[ingest.MemberElements] != nil {
		return errors.New("elements needs the type hash, list, set, zset or stream")
	}
	if p.piece.part > 0 {
		return errors.New("part needs the type hash, list, set, zset or stream")
	}
	if rec.Value, err = p.choose("value", m[2], m[3]); err != nil {
		return err
	}
	name := m[ingest.MemberContentType]
	if m[ingest.MemberTypeB64] != nil {
		if name, err = p.choose("content_type", name, m[ingest.MemberTypeB64]); err != nil {
			return err
		}
	}
	if len(name) > 0 && string(name) != p.typ {
		if err := validate.ContentType(string(name)); err != nil {
			return err
		}
		p.typ = string(name)
	}
	switch {
	case len(name) > 0:
		rec.ContentType = p.typ
	case p.isJSON:
		rec.ContentType = "application/json"
	default:
		rec.ContentType = service.DefaultType(m[3])
	}
	return nil
}

// collection sets the value and content type of rec, or p.piece if the collection is large.
func (p *jsonParser) collection(rec *node.Record, t collection.Type) (err error) {
	doc := p.members[ingest.MemberElements]
	large := p.piece.part > 0
	rec.ContentType = t.ContentType()
	rec.Value = nil
	if large {
		err = p.service.Transactions.Enabled()
	} else {
		rec.Value, large, err = p.service.ParseCollection(t, doc, p.reserve)
	}
	if p.dry && errors.Is(err, node.ErrNotReady) { // A check needs no transactions, so it also works before the node has joined.
		err = nil
	}
	if e := (kv.Entry{Value: rec.Value, ContentType: rec.ContentType}); err == nil && collection.HasFieldTTLs(&e) &&
		!collection.DropExpired(&e, p.service.Now().UnixMilli()) {
		rec.Value = nil
		large = true // only an import at the executor can skip it
	}
	if large {
		p.piece.typ = t
		p.piece.doc = doc
	}
	return err
}

// choose returns the contents of a text field or of its base64 variant, such as key and key_b64. Exactly one must
// be present.
func (p *jsonParser) choose(name string, text, b64 []byte) ([]byte, error) {
	switch {
	case text != nil && b64 != nil:
		return nil, fmt.Errorf("%s and %s_b64 are both given", name, name)
	case text != nil:
		return text, nil
	case b64 == nil:
		return nil, fmt.Errorf("neither %s nor %s_b64 is given", name, name)
	}
	from := len(p.space)
	var err error
	if p.space, err = base64.StdEncoding.AppendDecode(p.space, b64); err != nil {
		return nil, fmt.Errorf("%s_b64: %w", name, err)
	}
	return p.space[from:], nil
}

// object parses line as a JSON object into p.members.
func (p *jsonParser) object(line []byte) error {
	p.members = [len(ingest.RecordMembers)][]byte{}
	p.space = p.space[:0]
	p.isJSON = false
	rest, ok := cutByte(skipSpace(line), '{')
	if !ok {
		return errNotObject
	}
	if end, empty := cutByte(rest, '}'); empty {
		return endOfObject(end)
	}
	for {
		var err error
		if rest, err = p.member(rest); err != nil {
			return err
		}
		if end, ends := cutByte(rest, '}'); ends {
			return endOfObject(end)
		}
		if rest, ok = cutByte(rest, ','); !ok {
			return errNotObject
		}
	}
}

func endOfObject(rest []byte) error {
	if len(rest) > 0 {
		return errNotObject
	}
	return nil
}

// member parses the name and value at the start of rest, and returns the remaining input.
func (p *jsonParser) member(rest []byte) ([]byte, error) {
	if len(rest) == 0 {
		return nil, errNotObject
	}
	if rest[0] == '}' {
		return nil, ingest.BadLine(errors.New("JSON allows no comma before a closing brace"))
	}
	name, rest, err := p.text(rest)
	if err != nil {
		return nil, err
	}
	at := memberIndex(name)
	if at < 0 {
		return nil, ingest.BadLine(unknownField(string(name)))
	}
	rest, ok := cutByte(rest, ':')
	if !ok {
		return nil, errNotObject
	}
	if after, null := bytes.CutPrefix(rest, []byte("null")); null {
		return skipSpace(after), nil
	}
	if p.members[at] != nil {
		return nil, ingest.BadLine(fmt.Errorf("duplicate field %q", name))
	}
	isString := bytes.HasPrefix(rest, []byte(`"`))
	isSeconds := at == ingest.MemberTTL && rawjson.IsNumber(rest)
	jsonValue := at == ingest.MemberValue && !isString
	if jsonValue {
		p.isJSON = true
	}
	if at >= ingest.MemberElements || jsonValue || isSeconds {
		d := json.NewDecoder(bytes.NewReader(rest))
		if err := d.Decode(new(skippedJSON)); err != nil {
			return nil, ingest.BadLine(errors.New(ingest.RecordMembers[at] + ": invalid JSON: " + err.Error())) // io.EOF would end the import
		}
		p.members[at] = rest[:d.InputOffset()]
		return skipSpace(rest[d.InputOffset():]), nil
	}
	if at == ingest.MemberTTL && !isString {
		return nil, ingest.BadLine(fmt.Errorf("ttl: %w", validate.ErrTTLType))
	}
	p.members[at], rest, err = p.text(rest)
	if err != nil {
		return nil, ingest.BadLine(fmt.Errorf("%s: %w", ingest.RecordMembers[at], err))
	}
	return rest, nil
}

// unknownField returns the error for a member that records do not have. It names the exports of other
// stores, because removing their fields would store base64 as the value.
func unknownField(name string) error {
	switch name {
	case "flags", "Flags", "LockIndex":
		return fmt.Errorf("unknown field %q; Consul's values are base64, so use thunderdb import --format consul", name)
	case "header", "kvs", "create_revision", "mod_revision", "lease":
		return fmt.Errorf("unknown field %q; etcd's keys and values are base64, so use thunderdb import --format etcd", name)
	}
	return fmt.Errorf(`unknown field %q; a record is {"key":"...","value":"..."}; use thunderdb import, with --key-column FIELD for a list of other objects, or --format object for one object of keys`, name)
}

// skippedJSON discards the value that is decoded into it.
type skippedJSON struct{}

func (*skippedJSON) UnmarshalJSON([]byte) error { return nil }

func memberIndex(name []byte) int {
	for i, known := range ingest.RecordMembers {
		if string(name) == known {
			return i
		}
	}
	return -1
}

// text parses the JSON string at the start of rest. On success, text is not nil, even for an empty string.
func (p *jsonParser) text(rest []byte) (text, after []byte, err error) {
	if len(rest) == 0 || rest[0] != '"' {
		return nil, nil, errNotString
	}
	rest = rest[1:]
	i := plainLength(rest)
	if i < len(rest) && rest[i] == '"' {
		return rest[:i:i], skipSpace(rest[i+1:]), nil
	}
	from := len(p.space)
	for {
		p.space = append(p.space, rest[:i]...)
		if i == len(rest) || rest[i] < ' ' {
			return nil, nil, errNotString
		}
		if rest[i] == '"' {
			return p.space[from:len(p.space):len(p.space)], skipSpace(rest[i+1:]), nil
		}
		if rest, err = p.unescape(rest[i+1:]); err != nil {
			return nil, nil, err
		}
		i = plainLength(rest)
	}
}

// plainLength returns the number of bytes before the first quote, backslash or control character in s.
func plainLength(s []byte) int {
	for i, c := range s {
		if c == '"' || c == '\\' || c < ' ' {
			return i
		}
	}
	return len(s)
}

// unescape decodes one escape sequence into p.space, and returns the remaining input. s starts after the
// backslash.
func (p *jsonParser) unescape(s []byte) ([]byte, error) {
	const names, meanings = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	if len(s) == 0 {
		return nil, errBadEscape
	}
	if s[0] == 'u' {
		char, n, err := jsonvalue.CutUnicodeEscape(s)
		if err != nil {
			return nil, ingest.BadLine(err)
		}
		p.space = utf8.AppendRune(p.space, char)
		return s[n:], nil
	}
	for i := range len(names) {
		if s[0] == names[i] {
			p.space = append(p.space, meanings[i])
			return s[1:], nil
		}
	}
	return nil, errBadEscape
}

// skipSpace removes leading JSON white space.
func skipSpace(s []byte) []byte {
	for len(s) > 0 && (s[0] == ' ' || s[0] == '\t' || s[0] == '\r' || s[0] == '\n') {
		s = s[1:]
	}
	return s
}

// cutByte removes a leading c and the white space after it. It returns false if s does not start with c.
func cutByte(s []byte, c byte) ([]byte, bool) {
	if len(s) == 0 || s[0] != c {
		return s, false
	}
	return skipSpace(s[1:]), true
}
