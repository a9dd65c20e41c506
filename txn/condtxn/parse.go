package condtxn

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/rawjson"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// Limits bounds a transaction.
type Limits struct {
	Key, Value int // bytes of each
	Steps      int // conditions and operations
	Read       int // bytes that all gets return
}

// Parse validates a client.Txn in JSON, and checks the client's permissions for both branches. doc must
// be UTF-8 without unpaired surrogates. Errors match client.ErrBadRequest, ErrTooLarge or ErrForbidden.
func Parse(doc []byte, limits Limits, grant *auth.Grant) (*Request, error) {
	if err := checkSyntax(doc); err != nil {
		return nil, validate.BadRequest(err)
	}
	p := parser{in: rawjson.NewCursor(doc), limits: limits, grant: grant}
	p.request = &Request{maxRead: limits.Read, mayRead: grant.Check(auth.Read) == nil}
	if err := p.document(); err != nil {
		return nil, validate.BadRequest(err)
	}
	return p.request, nil
}

// checkSyntax returns an error unless doc is valid JSON.
func checkSyntax(doc []byte) error {
	if json.Valid(doc) {
		return nil
	}
	err := json.Unmarshal(doc, new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("invalid JSON at byte %d: %w", syntax.Offset, err)
	}
	return fmt.Errorf("invalid JSON: %w", err)
}

// parser reads a transaction with package rawjson. Unlike encoding/json, that does not allocate for each token, ignore
// the case of names, or hide duplicate names and nulls.
type parser struct {
	in      rawjson.Cursor
	limits  Limits
	grant   *auth.Grant
	request *Request
}

func (p *parser) document() error {
	if !p.in.AtObject() {
		return errors.New(`want a JSON object with the arrays "if", "then" and "else"`)
	}
	var seen [sections]bool
	for name := range p.in.Names() {
		section := slices.Index(sectionNames[:], string(name))
		switch {
		case section < 0:
			return fmt.Errorf("unknown field %.64q: want if, then or else", name)
		case seen[section]:
			return fmt.Errorf("%s is given twice", name)
		case !p.in.AtArray():
			return fmt.Errorf("%s: want a JSON array", name)
		}
		seen[section] = true
		p.request.sections[section] = make(txn.Encoder, 0, min(p.in.Len(), 512))
		for i := range p.in.Indexes() {
			if err := p.element(section, i); err != nil {
				return fmt.Errorf("%s[%d]: %w", name, i, err)
			}
		}
	}
	if p.request.steps == 0 {
		return errors.New("the transaction has no conditions and no operations")
	}
	return nil
}

func (p *parser) element(section, index int) error {
	r := p.request
	r.steps++
	if r.steps > p.limits.Steps {
		return validate.Errorf(client.ErrTooLarge, "the transaction has more conditions and operations than the limit of %d", p.limits.Steps)
	}
	var o object
	err := p.object(&o)
	if err != nil {
		return err
	}
	if section != ifSection && o.isOnRange() {
		return p.rangeOperation(&o, section, index)
	}
	if !o.has(keyField) {
		return errors.New("neither key nor key_b64 is given")
	}
	s := step{key: o.values[keyField]}
	if section == ifSection {
		err = o.condition(&s)
	} else {
		err = o.operation(&s)
	}
	if err = cmp.Or(err, validate.Key(s.key, p.limits.Key)); err != nil {
		return err
	}
	if o.given&(1<<valueField|1<<notValueField) != 0 && len(s.operand) > p.limits.Value {
		return validate.Value(s.operand, p.limits.Value)
	}
	needs := auth.Read
	if s.kind == opGet {
		r.Gets++
	} else if section != ifSection {
		needs = auth.Write
		r.Writes = true
	}
	s.encode(&r.sections[section])
	return cmp.Or(p.grant.Check(needs), p.grant.CheckKey(s.key))
}

// The fields of conditions and operations. Those up to endField also have a _b64 form.
const (
	keyField = iota
	valueField
	notValueField
	prefixField
	startField
	endField
	opField
	contentTypeField
	ttlField
	etagField
	notETagField
	existsField
	reverseField
	valuesField
	limitField
	byField
	atLeastField
	atMostField
	fields
)

var fieldNames = [fields]string{
	"key", "value", "not_value", "prefix", "start", "end", "op", "content_type", "ttl", "etag", "not_etag",
	"exists", "reverse", "values", "limit", "by", "at_least", "at_most",
}

// fieldSet has a bit for each field.
type fieldSet uint32

func (s fieldSet) first() int { return bits.TrailingZeros32(uint32(s)) }

// object is a condition or an operation as it was written.
type object struct {
	values        [fields][]byte
	given, binary fieldSet
}

func (o *object) has(field int) bool { return o.given&(1<<field) != 0 }

func (p *parser) object(o *object) (err error) {
	if !p.in.AtObject() {
		return errors.New("want a JSON object")
	}
	for name := range p.in.Names() {
		base, binary := bytes.CutSuffix(name, []byte("_b64"))
		f := slices.Index(fieldNames[:], string(base))
		switch {
		case f < 0, binary && f > endField:
			return fmt.Errorf("unknown field %.64q", name)
		case o.given&(1<<f) != 0 && binary != (o.binary&(1<<f) != 0):
			return fmt.Errorf("%s and %[1]s_b64 are both given", base)
		case o.given&(1<<f) != 0:
			return fmt.Errorf("%s is given twice", name)
		}
		o.values[f], err = decodeField(f, p.in.Value())
		if err == nil && binary {
			o.binary |= 1 << f
			o.values[f], err = base64.StdEncoding.AppendDecode(nil, o.values[f])
		}
		o.given |= 1 << f
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// decodeField checks the type of a field's value, and returns its text.
func decodeField(f int, value []byte) ([]byte, error) {
	takesString := f < existsField
	switch {
	case takesString && rawjson.IsString(value):
		return rawjson.Unquote(value), nil
	case f == ttlField:
		if !rawjson.IsNumber(value) {
			return nil, validate.ErrTTLType
		}
	case takesString:
		return nil, errors.New("want a JSON string")
	case f <= valuesField:
		if string(value) != "true" && string(value) != "false" {
			return nil, errors.New("want true or false")
		}
	default:
		if _, ok := parseInteger(value); !ok {
			return nil, errors.New("want a 64-bit integer, without quotes")
		}
	}
	return value, nil
}

// tests maps the fields of a condition to its kind.
var tests = [fields]kind{
	valueField: ifValue, notValueField: ifNotValue, etagField: ifETag, notETagField: ifNotETag,
	existsField: ifExists, atLeastField: ifAtLeast, atMostField: ifAtMost,
}

func (o *object) condition(s *step) error {
	given := o.given &^ (1 << keyField)
	if bits.OnesCount32(uint32(given)) != 1 || tests[given.first()] == 0 {
		return errors.New("want a key and exactly one of exists, etag, not_etag, value, not_value, at_least and at_most")
	}
	f := given.first()
	s.kind = tests[f]
	s.operand = o.values[f]
	switch f {
	case existsField:
		s.operand = nil
		if string(o.values[f]) == "false" {
			s.kind = ifAbsent
		}
	case etagField, notETagField:
		// A mistyped ETag would make not_etag always true, so it is an error rather than a mismatch.
		if n := len(s.operand); n > 2 && s.operand[0] == '"' && s.operand[n-1] == '"' {
			s.operand = s.operand[1 : n-1]
		}
		if _, err := kv.ParseVersion(string(s.operand)); err != nil {
			return fmt.Errorf("%s %.64q: want an ETag that a read or write has returned", fieldNames[f], o.values[f])
		}
	}
	return nil
}

// operations lists the fields that each operation takes besides op and key.
var operations = [opAppend + 1]struct{ operand, optional fieldSet }{
	opPut:    {1 << valueField, 1<<ttlField | 1<<contentTypeField},
	opAdd:    {1 << byField, 1 << ttlField},
	opAppend: {1 << valueField, 1 << ttlField},
}

// The content types of a put that names none, as in a batch.
var textType, binaryType = []byte("text/plain; charset=utf-8"), []byte("application/octet-stream")

func (o *object) operation(s *step) error {
	i := slices.Index(opNames[:len(operations)], string(o.values[opField]))
	if i < int(opGet) {
		return fmt.Errorf("op %.64q: want one of get, put, delete, add, append, list", o.values[opField])
	}
	if kind(i) == opGet && o.given&(1<<ttlField) != 0 {
		return validate.ErrTTLOnRead
	}
	takes := operations[i]
	if extra := o.given &^ (1<<opField | 1<<keyField | takes.operand | takes.optional); extra != 0 {
		return fmt.Errorf("%s does not apply to %s", fieldNames[extra.first()], opNames[i])
	}
	s.kind = kind(i)
	if takes.operand != 0 {
		if o.given&takes.operand == 0 {
			return fmt.Errorf("%s needs the field %s", opNames[i], fieldNames[takes.operand.first()])
		}
		s.operand = o.values[takes.operand.first()]
	}
	if o.given&(1<<ttlField) != 0 {
		ttl, err := validate.ParseTTL(string(o.values[ttlField]))
		if err != nil {
			return err
		}
		s.ttl = ttl.Milliseconds()
	}
	s.contentType = o.values[contentTypeField]
	switch {
	case len(s.contentType) > 0:
		return validate.ContentType(string(s.contentType))
	case s.kind == opPut && o.binary&(1<<valueField) != 0:
		s.contentType = binaryType
	case s.kind == opPut:
		s.contentType = textType
	}
	return nil
}
