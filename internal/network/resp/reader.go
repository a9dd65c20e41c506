package resp

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
)

// protocolError reports malformed input. The start of the next request is unknown after it.
type protocolError string

func (e protocolError) Error() string { return "ERR Protocol error: " + string(e) }

// ErrTooLarge is wrapped by the error for a request above a size limit. The request was skipped,
// and the reader can continue.
const ErrTooLarge = Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)")

const (
	maxLine = 64 << 10 // the maximum length of an inline command
	maxHead = 32       // the maximum length of an array or bulk string header

	keptArgs = 1 << 10 // the largest argument slice that a reader keeps for reuse

	// Redis's limits for unauthenticated clients.
	unauthenticatedArgs  = 10
	unauthenticatedBytes = 16 << 10
)

// Limits bounds one request.
type Limits struct {
	Args     int // arguments, including the command's name
	ArgBytes int // size of one argument
	Bytes    int // size of the request
	// Exempt, which may be nil, reports whether an argument of the named command may exceed ArgBytes.
	Exempt func(name []byte, index int) bool
}

// Reader parses requests: arrays of bulk strings, or inline commands. Arguments point into its
// buffer. Parsing resumes where it stopped, so it takes linear time however the input is split.
type Reader struct {
	Limits
	Unauthenticated bool // apply Redis's tighter limits for such clients

	buf      []byte
	from, to int      // buf[from:to] has been read but not yet returned
	args     [][]byte // the arguments of the requests returned since the last Fill

	// The fields below describe the partly parsed request at buf[from].
	at      int    // bytes parsed so far
	left    int    // arguments still to parse
	size    int    // the next argument's size, or -1 if it is not known yet
	skip    int    // bytes of a discarded argument that remain to be skipped
	dropped error  // why the request is being discarded, or nil
	ends    []span // the parsed arguments, as offsets from the request's start
}

type span struct{ begin, end int }

// NewReader returns a reader with a buffer of size bytes.
func NewReader(l Limits, size int) Reader {
	return Reader{Limits: l, buf: make([]byte, size), size: -1}
}

// Size returns the size of the buffer.
func (r *Reader) Size() int { return len(r.buf) }

// Buffered returns the number of bytes read that Next has not returned.
func (r *Reader) Buffered() int { return r.to - r.from }

// Full reports whether More has no space to read into.
func (r *Reader) Full() bool { return r.to == len(r.buf) }

// Next returns the arguments of the next complete request, or nil if there is none. They are valid
// until Fill is called. After an error that is not [Skipped], the connection must be closed.
func (r *Reader) Next() ([][]byte, error) {
	for r.left == 0 {
		if r.from == r.to {
			return nil, nil
		}
		if r.buf[r.from] != '*' {
			line, err := r.inline()
			if len(line) > 0 || err != nil || r.at > 0 {
				return line, err
			}
			continue // an empty line
		}
		count, ok, err := r.head('*', "invalid multibulk length", "too big mbulk count string")
		if !ok || err != nil {
			return nil, err
		}
		switch {
		case count > r.Args:
			return nil, protocolError("invalid multibulk length")
		case r.Unauthenticated && count > unauthenticatedArgs:
			return nil, protocolError("unauthenticated multibulk length")
		case count <= 0:
			r.end()
		default:
			r.left = count
		}
	}
	for r.left > 0 {
		if done, err := r.argument(); !done || err != nil {
			return nil, err
		}
	}
	if len(r.args) > keptArgs { // do not accumulate the arguments of a long pipeline
		r.args = make([][]byte, 0, len(r.ends))
	}
	first := len(r.args)
	for _, s := range r.ends {
		r.args = append(r.args, r.buf[r.from+s.begin:r.from+s.end:r.from+s.end])
	}
	dropped := r.dropped
	r.end()
	if dropped != nil {
		return nil, skipped{dropped}
	}
	return r.args[first:len(r.args):len(r.args)], nil
}

// Skip makes Next discard the incomplete request and return reason for it. It reports false for an
// inline request, whose end it cannot find.
func (r *Reader) Skip(reason error) bool {
	if r.left == 0 {
		return false
	}
	r.dropped = cmp.Or(r.dropped, reason)
	if r.size >= 0 {
		r.skip = r.size + 2
		r.size = -1
	}
	r.from += r.at
	r.at = 0
	r.ends = r.ends[:0]
	return true
}

type skipped struct{ error }

func (s skipped) Unwrap() error { return s.error }

// Skipped reports whether an error of Next stands for one request, after which the reader can continue.
func Skipped(err error) bool {
	_, is := errors.AsType[skipped](err)
	return is
}

// Wants returns the buffer size needed to continue the current request.
func (r *Reader) Wants() int {
	have := r.to - r.from
	if r.size >= 0 {
		return max(have+1, r.at+r.size+2)
	}
	return have + 1
}

// Resize moves the buffered bytes to a new buffer that fits them. Earlier arguments stay valid.
func (r *Reader) Resize(size int) {
	buf := make([]byte, size)
	r.to = copy(buf, r.buf[r.from:r.to])
	r.buf = buf
	r.from = 0
	r.args = nil // they would keep the old buffer in memory
}

// More reads into the free end of the buffer. Earlier arguments stay valid.
func (r *Reader) More(src io.Reader) error {
	n, err := src.Read(r.buf[r.to:])
	r.to += n
	if n > 0 {
		return nil
	}
	return err
}

// Fill compacts the buffer and reads into it. It invalidates earlier arguments.
func (r *Reader) Fill(src io.Reader) error {
	if r.from > 0 {
		r.to = copy(r.buf, r.buf[r.from:r.to])
		r.from = 0
	}
	r.args = r.args[:0]
	if cap(r.args) > keptArgs {
		r.args = nil
		r.ends = slices.Clone(r.ends) // This frees the unused capacity.
	}
	return r.More(src)
}

// end advances past the current request.
func (r *Reader) end() {
	r.from += r.at
	r.at = 0
	r.dropped = nil
	r.ends = r.ends[:0]
}

// argument parses the next argument, and reports whether it is complete.
func (r *Reader) argument() (done bool, err error) {
	if r.size < 0 && r.skip == 0 {
		size, ok, err := r.head('$', "invalid bulk length", "too big bulk count string")
		if !ok || err != nil {
			return false, err
		}
		switch {
		case size < 0 || size > 512<<20: // Redis's limit
			return false, protocolError("invalid bulk length")
		case r.Unauthenticated && size > unauthenticatedBytes-r.at-2:
			return false, protocolError("unauthenticated bulk length")
		case r.dropped != nil:
			r.skip = size + 2
		case size > r.ArgBytes && !r.exempt():
			r.dropped = fmt.Errorf("%w: an argument has %d bytes, the limit is %d", ErrTooLarge, size, r.ArgBytes)
			r.skip = size + 2
		case r.at+size > r.Bytes:
			r.dropped = fmt.Errorf("%w: the command exceeds the limit of %d bytes; split it", ErrTooLarge, r.Bytes)
			r.skip = size + 2
		default:
			r.size = size
		}
	}
	available := r.to - r.from - r.at
	if r.skip > 0 {
		n := min(r.skip, available)
		r.from += r.at + n
		r.at = 0
		r.ends = r.ends[:0]
		r.skip -= n
		if r.skip == 0 {
			r.left--
		}
		return r.skip == 0, nil
	}
	if available < r.size+2 {
		return false, nil
	}
	r.ends = append(r.ends, span{r.at, r.at + r.size})
	r.at += r.size + 2
	r.size = -1
	r.left--
	return true, nil
}

// exempt reports whether ArgBytes does not apply to the next argument.
func (r *Reader) exempt() bool {
	return r.Exempt != nil && r.dropped == nil && len(r.ends) > 0 &&
		r.Exempt(r.buf[r.from+r.ends[0].begin:r.from+r.ends[0].end], len(r.ends))
}

// head parses an array or bulk string header, such as *3 or $5. ok is false if the line is incomplete. invalid
// and endless are the error messages for a malformed and an overlong line.
func (r *Reader) head(mark byte, invalid, endless string) (n int, ok bool, err error) {
	rest := r.buf[r.from+r.at : r.to]
	if len(rest) > 0 && rest[0] != mark {
		return 0, false, protocolError("expected '" + string(mark) + "', got '" + printable(rest[0]) + "'")
	}
	end := bytes.IndexByte(rest[:min(len(rest), maxHead)], '\r')
	switch {
	case end < 0 && len(rest) >= maxHead:
		return 0, false, protocolError(endless)
	case end < 0 || end+1 == len(rest):
		return 0, false, nil
	}
	n, ok = atoi(rest[1:end])
	if !ok {
		return 0, false, protocolError(invalid)
	}
	r.at += end + 2
	return n, true, nil
}

// atoi parses a decimal integer of up to 10 digits without allocating.
func atoi(digits []byte) (n int, ok bool) {
	negative := len(digits) > 0 && digits[0] == '-'
	if negative {
		digits = digits[1:]
	}
	if len(digits) == 0 || len(digits) > 10 {
		return 0, false
	}
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + int(c-'0')
	}
	if negative {
		n = -n
	}
	return n, true
}

func printable(c byte) string {
	if c < ' ' || c > '~' {
		return strconv.QuoteRune(rune(c))
	}
	return string(rune(c))
}

// inline parses an inline command into its arguments. If the line is incomplete, it returns nil, and records in
// r.at how much it has scanned.
func (r *Reader) inline() ([][]byte, error) {
	rest := r.buf[r.from:r.to]
	end := bytes.IndexByte(rest[r.at:], '\n')
	if end < 0 {
		r.at = len(rest)
		if r.at > maxLine || (r.Unauthenticated && r.at >= unauthenticatedBytes) {
			return nil, protocolError("too big inline request")
		}
		return nil, nil
	}
	line := rest[:r.at+end]
	r.from += len(line) + 1
	r.at = 0
	args, ok := splitArgs(bytes.TrimSuffix(line, []byte("\r")))
	if !ok {
		return nil, protocolError("unbalanced quotes in request")
	}
	return args, nil
}

// splitArgs splits a line into arguments as redis-cli does. Double quotes allow escapes such as \n and \x0a,
// while single quotes allow only \'. ok is false unless every quote is closed, and followed by white space or the
// end of the line.
func splitArgs(line []byte) (args [][]byte, ok bool) {
	const space = " \t\n\r\v\f\x00"
	for {
		line = bytes.TrimLeft(line, space)
		if len(line) == 0 {
			return args, true
		}
		var arg []byte
		for len(line) > 0 && bytes.IndexByte([]byte(space), line[0]) < 0 {
			c := line[0]
			line = line[1:]
			if c != '"' && c != '\'' {
				arg = append(arg, c)
				continue
			}
			arg, line, ok = unquote(arg, line, c)
			textFollowsQuote := len(line) > 0 && bytes.IndexByte([]byte(space), line[0]) < 0
			if !ok || textFollowsQuote {
				return nil, false
			}
		}
		if arg == nil {
			arg = []byte{}
		}
		args = append(args, arg)
	}
}

// unquote appends the unescaped text up to the closing quote to arg, and also returns the rest of the line.
func unquote(arg, line []byte, quote byte) (_, rest []byte, ok bool) {
	for len(line) > 0 {
		c := line[0]
		line = line[1:]
		switch {
		case c == quote:
			return arg, line, true
		case c != '\\' || len(line) == 0, quote == '\'' && line[0] != '\'':
			arg = append(arg, c)
			continue
		}
		if quote == '"' && len(line) >= 3 && line[0] == 'x' {
			if b, err := strconv.ParseUint(string(line[1:3]), 16, 8); err == nil {
				arg = append(arg, byte(b))
				line = line[3:]
				continue
			}
		}
		c = line[0]
		line = line[1:]
		if at := bytes.IndexByte([]byte("nrtba"), c); at >= 0 && quote == '"' {
			c = "\n\r\t\b\a"[at]
		}
		arg = append(arg, c)
	}
	return nil, nil, false
}
