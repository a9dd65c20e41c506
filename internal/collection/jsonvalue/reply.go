package jsonvalue

import (
	"bytes"
	"errors"
	"strconv"
)

// maxDepth is the deepest nesting that encoding/json reads, so a deeper reply would be of no use.
const maxDepth = 10_000

var errBadReply = errors.New("the command's reply is malformed or nested too deeply")

// AppendReply appends the JSON of a reply that is encoded in RESP3.
func AppendReply(dst, resp3 []byte) ([]byte, error) {
	r := replyReader{rest: resp3}
	dst = r.appendValue(dst, 1)
	if r.failed || len(r.rest) > 0 {
		return nil, errBadReply
	}
	return dst, nil
}

type replyReader struct {
	rest   []byte
	failed bool
}

// token is a scalar or the header of an aggregate.
type token struct {
	marker   byte
	text     []byte
	children int // of a map, both names and values
}

func (t token) isString() bool { return t.marker == '$' || t.marker == '+' || t.marker == '=' }

func (r *replyReader) next() token {
	line, rest, found := bytes.Cut(r.rest, []byte("\r\n"))
	if !found || len(line) == 0 {
		r.failed = true
		return token{}
	}
	t := token{marker: line[0], text: line[1:]}
	r.rest = rest
	if bytes.IndexByte([]byte("$=*~%"), t.marker) < 0 {
		return t
	}
	switch n, err := strconv.Atoi(string(t.text)); {
	case err != nil, n < 0, n > len(rest), t.isString() && n+2 > len(rest):
		r.failed = true
	case t.marker == '$':
		t.text = rest[:n]
		r.rest = rest[n+2:]
	case t.marker == '=':
		t.text = rest[min(n, len("txt:")):n]
		r.rest = rest[n+2:]
	case t.marker == '%':
		t.children = 2 * n
	default:
		t.children = n
	}
	return t
}

func (r *replyReader) appendValue(dst []byte, depth int) []byte {
	t := r.next()
	r.failed = r.failed || depth >= maxDepth
	if r.failed {
		return dst
	}
	switch t.marker {
	case '$', '+', '=', '(':
		return appendString(dst, t.text)
	case '-':
		return append(appendString(append(dst, `{"`+errorTag+`":`...), t.text), '}')
	case '_':
		return append(dst, "null"...)
	case '#':
		return strconv.AppendBool(dst, string(t.text) == "t")
	case ':':
		n, err := strconv.ParseInt(string(t.text), 10, 64)
		r.failed = err != nil
		return strconv.AppendInt(dst, n, 10)
	case ',':
		f, err := strconv.ParseFloat(string(t.text), 64)
		r.failed = err != nil
		return appendFloat(dst, f)
	case '*', '~':
		return r.appendChildren(dst, t.children, depth+1, punctuation{"[", ",", ",", "]"})
	case '%':
		if isObject(*r, t.children/2) {
			return r.appendChildren(dst, t.children, depth+1, punctuation{"{", ":", ",", "}"})
		}
		return r.appendChildren(dst, t.children, depth+2, punctuation{"[[", ",", "],[", "]]"})
	}
	r.failed = true
	return dst
}

type punctuation struct{ open, withinPair, betweenPairs, close string }

func (r *replyReader) appendChildren(dst []byte, n, depth int, p punctuation) []byte {
	dst = append(dst, p.open...)
	for i := 0; i < n && !r.failed; i++ {
		if i%2 == 1 {
			dst = append(dst, p.withinPair...)
		} else if i > 0 {
			dst = append(dst, p.betweenPairs...)
		}
		dst = r.appendValue(dst, depth)
	}
	return append(dst, p.close...)
}

// isObject reports whether the next size pairs can be written as a JSON object.
func isObject(ahead replyReader, size int) bool {
	for i := range size {
		for skip := min(i, 1); skip > 0 && !ahead.failed; skip-- { // the previous value
			skip += ahead.next().children
		}
		if name := ahead.next(); !name.isString() || !fitsObject(name.text, size) {
			return false
		}
	}
	return true
}
