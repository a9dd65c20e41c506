package resp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"weak"
)

var testLimits = Limits{Args: 100, ArgBytes: 1000, Bytes: 3000}

// readAll returns all requests, each as one text, and the error that ended them.
func readAll(r *Reader, src io.Reader) (requests []string, err error) {
	for {
		args, err := r.Next()
		switch {
		case errors.Is(err, ErrTooLarge):
			requests = append(requests, "too large")
		case err != nil:
			return requests, err
		case len(args) > 0:
			requests = append(requests, string(bytes.Join(args, []byte("|"))))
		default:
			if wants := r.Wants(); wants > len(r.buf) {
				r.Resize(max(wants, 2*len(r.buf)))
			}
			if err := r.Fill(src); err != nil {
				return requests, err
			}
		}
	}
}

// A request is the same in whatever pieces it comes, and what is none ends the connection with
// Redis's words.
func TestRequests(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 1001)
	for _, test := range []struct {
		text     string
		requests []string
		err      string // "" where the text ends
	}{
		{"*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGET\r\n$0\r\n\r\n", []string{"PING", "GET|"}, ""},
		{"*3\r\n$3\r\nSET\r\n$2\r\n\r\n\r\n$3\r\n*1\n\r\n", []string{"SET|\r\n|*1\n"}, ""},
		{"*0\r\n*-1\r\n\r\n\n*1\r\n$1\r\na\r\n", []string{"a"}, ""},
		{"set a  'b c' \"\\x41\\n\\\"\" \"\"\r\nget a\n", []string{"set|a|b c|A\n\"|", "get|a"}, ""},
		{"PING\r\n*1\r\n$4\r\nPING\r\nPING\r\n", []string{"PING", "PING", "PING"}, ""},
		{"get 'a\r\n", nil, "ERR Protocol error: unbalanced quotes in request"},
		{"get 'a'b\r\n", nil, "ERR Protocol error: unbalanced quotes in request"},
		{"*x\r\n", nil, "ERR Protocol error: invalid multibulk length"},
		{"*101\r\n", nil, "ERR Protocol error: invalid multibulk length"},
		{"*99999999999999999999\r\n", nil, "ERR Protocol error: invalid multibulk length"},
		{"*1" + strings.Repeat("0", 40), nil, "ERR Protocol error: too big mbulk count string"},
		{"*1\r\n$-1\r\n", nil, "ERR Protocol error: invalid bulk length"},
		{"*1\r\n$536870913\r\n", nil, "ERR Protocol error: invalid bulk length"},
		{"*1\r\n:1\r\n", nil, "ERR Protocol error: expected '$', got ':'"},
		{strings.Repeat("x", maxLine+1), nil, "ERR Protocol error: too big inline request"},
		{"*2\r\n$1\r\na\r\n$1001\r\n" + long + "\r\nPING\r\n", []string{"too large", "PING"}, ""},
		{"*4\r\n$1000\r\n" + long[1:] + "\r\n$1000\r\n" + long[1:] + "\r\n$1000\r\n" + long[1:] + "\r\n$1\r\na\r\nPING\r\n", []string{"too large", "PING"}, ""},
	} {
		for name, pieces := range map[string]func(io.Reader) io.Reader{
			"whole": func(r io.Reader) io.Reader { return r }, "byte by byte": iotest.OneByteReader, "halves": iotest.HalfReader,
		} {
			r := NewReader(testLimits, 64)
			requests, err := readAll(&r, pieces(strings.NewReader(test.text)))
			if test.err == "" && !errors.Is(err, io.EOF) || test.err != "" && err.Error() != test.err || !slices.Equal(requests, test.requests) {
				t.Errorf("%.60q, %s: %q, %v; want %q, %s", test.text, name, requests, err, test.requests, test.err)
			}
		}
	}
}

// What has shown no token gets no memory beyond a connection's buffer.
func TestStrangersGetNoMemory(t *testing.T) {
	t.Parallel()
	for text, says := range map[string]string{
		"*11\r\n":                        "unauthenticated multibulk length",
		"*2\r\n$4\r\nAUTH\r\n$16384\r\n": "unauthenticated bulk length",
		"*10\r\n" + strings.Repeat("$4000\r\n"+strings.Repeat("x", 4000)+"\r\n", 10): "unauthenticated bulk length",
		strings.Repeat("x", unauthenticatedBytes):                                    "too big inline request",
	} {
		r := NewReader(Limits{Args: 1000, ArgBytes: 1 << 20, Bytes: 1 << 20}, unauthenticatedBytes)
		r.Unauthenticated = true
		if _, err := readAll(&r, strings.NewReader(text)); err == nil || !strings.HasSuffix(err.Error(), says) {
			t.Errorf("%.30q: %v, want %s", text, err, says)
		}
		if len(r.buf) > unauthenticatedBytes {
			t.Errorf("%.30q: the buffer has %d bytes", text, len(r.buf))
		}
	}
}

// Whatever comes, requests stay within their limits, and are the same in pieces.
func FuzzRequests(f *testing.F) {
	f.Add([]byte("*2\r\n$3\r\nGET\r\n$1\r\na\r\nPING 'x'\r\n"))
	f.Add([]byte("*1\r\n$1001\r\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		whole, pieces := NewReader(testLimits, 64), NewReader(testLimits, 64)
		want, wantErr := readAll(&whole, bytes.NewReader(text))
		got, gotErr := readAll(&pieces, iotest.OneByteReader(bytes.NewReader(text)))
		if !slices.Equal(want, got) || fmt.Sprint(wantErr) != fmt.Sprint(gotErr) {
			t.Errorf("whole %q, %v; in pieces %q, %v", want, wantErr, got, gotErr)
		}
		if limit := 4 * max(testLimits.Bytes, maxLine); len(whole.buf) > limit {
			t.Errorf("the buffer has %d bytes", len(whole.buf))
		}
	})
}

// endless gives the same text again and again.
type endless struct {
	text     []byte
	at, left int
}

func (e *endless) Read(p []byte) (int, error) {
	if e.left <= 0 {
		return 0, io.EOF
	}
	n := copy(p[:min(len(p), e.left)], e.text[e.at:])
	e.at = (e.at + n) % len(e.text)
	e.left -= n
	return n, nil
}

func BenchmarkRequests(b *testing.B) {
	one := []byte("*3\r\n$3\r\nSET\r\n$16\r\nkey:000000012345\r\n$36\r\n" + strings.Repeat("x", 36) + "\r\n")
	b.ReportAllocs()
	r := NewReader(Limits{Args: 100, ArgBytes: 1 << 20, Bytes: 1 << 20}, 16<<10)
	src := &endless{text: bytes.Repeat(one, 16), left: b.N * len(one)}
	count := 0
	for {
		args, err := r.Next()
		if err != nil {
			b.Fatal(err)
		}
		if len(args) > 0 {
			count++
		} else if r.Fill(src) != nil {
			break
		}
	}
	if count != b.N {
		b.Fatalf("%d of %d requests", count, b.N)
	}
}

// Wherever the input is split, the rest of the request passes through a small buffer.
func TestSkipDiscardsOneRequest(t *testing.T) {
	t.Parallel()
	const reason = Error("OOM no memory")
	long := "*3\r\n$3\r\nSET\r\n$40\r\n" + strings.Repeat("k", 40) + "\r\n$500\r\n" + strings.Repeat("v", 500) + "\r\n"
	for split := len("*3\r\n"); split <= 64; split++ {
		r := NewReader(Limits{Args: 10, ArgBytes: 1000, Bytes: 1000}, 64)
		r.Fill(strings.NewReader(long[:split]))
		if args, err := r.Next(); args != nil || err != nil || !r.Skip(reason) {
			t.Fatalf("after %d bytes: %q, %v", split, args, err)
		}
		var got []string
		for rest := strings.NewReader(long[split:] + "*1\r\n$4\r\nPING\r\n"); ; {
			if args, err := r.Next(); args != nil || err != nil {
				got = append(got, fmt.Sprintf("%s %t", args, Skipped(err) && errors.Is(err, reason)))
			} else if r.Fill(rest) != nil {
				break
			}
		}
		if want := []string{"[] true", "[PING] false"}; !slices.Equal(got, want) {
			t.Errorf("after %d bytes: got %q", split, got)
		}
	}
}

func TestIdleReaderFreesTheOffsetsOfManyArguments(t *testing.T) {
	t.Parallel()
	const count = 2 * keptArgs
	request := fmt.Sprintf("*%d\r\n%s", count, strings.Repeat("$1\r\na\r\n", count))
	r := NewReader(Limits{Args: count, ArgBytes: 1, Bytes: len(request)}, len(request))
	src := strings.NewReader(request)
	if err := r.Fill(src); err != nil {
		t.Fatal(err)
	}
	if args, err := r.Next(); len(args) != count {
		t.Fatalf("got %d arguments: %v", len(args), err)
	}
	offsets := weak.Make(&r.ends[:1][0])
	if err := r.Fill(src); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	runtime.GC()
	if offsets.Value() != nil {
		t.Error("the reader still holds the offsets")
	}
	runtime.KeepAlive(&r)
}
