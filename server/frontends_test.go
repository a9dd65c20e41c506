package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// goClient is what the HTTP client and the embedded one have in common.
type goClient interface {
	store
	Command(ctx context.Context, db int, args []string, opts ...client.Option) (json.RawMessage, error)
	Txn(ctx context.Context, t client.Txn) (*client.TxnResult, error)
}

// frontEnd sends requests over one protocol. It has either db or redis.
type frontEnd struct {
	name  string
	db    goClient
	redis *redis.Client
}

const (
	frontEndToken, scopedToken = "0123456789abcdef", "fedcba9876543210fedcba9876543210"
	frontEndValue              = 20_000
)

// frontEnds starts a node, and returns its front ends. The embedded one is included only for the cluster token.
func frontEnds(t *testing.T, token string) []frontEnd {
	t.Helper()
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, fmt.Appendf(nil, "app sha256:%x read write prefix=mine/\n", sha256.Sum256([]byte(scopedToken))), 0o600); err != nil {
		t.Fatal(err)
	}
	s := run(t, Config{Token: frontEndToken, Tokens: tokens, Limits: Limits{Value: frontEndValue}, Listen: Listen{Redis: "127.0.0.1:0"}})
	remote, err := client.Options{Token: token}.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { remote.Close() })
	r := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr(), Password: token})
	t.Cleanup(func() { r.Close() })
	all := []frontEnd{{name: "http", db: remote}, {name: "resp", redis: r}}
	if token == frontEndToken {
		all = append(all, frontEnd{name: "embd", db: s.Client()})
	}
	return all
}

// A request returns its outcome as text: a result, or an error. In keys, @ stands for the front end's name.
type request func(ctx context.Context, f frontEnd) (any, error)

var errNoEquivalent = errors.New("this front end has no such request")

func (f frontEnd) key(text string) string { return strings.ReplaceAll(text, "@", f.name) }

func commandRequest(args ...string) request {
	return func(ctx context.Context, f frontEnd) (reply any, err error) {
		own, anys := make([]string, len(args)), make([]any, len(args))
		for i, arg := range args {
			own[i], anys[i] = f.key(arg), f.key(arg)
		}
		if f.redis != nil {
			if reply, err = f.redis.Do(ctx, anys...).Result(); errors.Is(err, redis.Nil) {
				err = nil
			}
			return reply, err
		}
		doc, err := f.db.Command(ctx, 0, own)
		if err == nil {
			err = json.Unmarshal(doc, &reply)
		}
		return reply, err
	}
}

func commandLine(line string) request { return commandRequest(strings.Fields(line)...) }

// putRequests returns the ways to store a value: alone, in a batch and in a transaction. Redis has only the first,
// and no content types.
func putRequests(key, value, contentType string, ttl time.Duration) []request {
	op := func(f frontEnd) client.BatchOp {
		op := client.PutOp(f.key(key), []byte(value))
		op.ContentType = contentType
		if ttl != 0 {
			op.TTL = ttl.String()
		}
		return op
	}
	return []request{
		func(ctx context.Context, f frontEnd) (any, error) {
			opts, args := []client.Option{client.ContentType(contentType)}, []string{"SET", key, value}
			if ttl != 0 {
				opts, args = append(opts, client.TTL(ttl)), append(args, "PX", fmt.Sprint(ttl.Milliseconds()))
			}
			switch {
			case f.redis != nil && contentType == "":
				return commandRequest(args...)(ctx, f)
			case f.redis != nil, key == "", strings.ContainsRune(contentType, 0): // a URL and a header cannot hold these
				return nil, errNoEquivalent
			}
			_, err := f.db.Put(ctx, f.key(key), []byte(value), opts...)
			return "OK", err
		},
		func(ctx context.Context, f frontEnd) (any, error) {
			if f.redis != nil {
				return nil, errNoEquivalent
			}
			results, err := f.db.Batch(ctx, []client.BatchOp{op(f)})
			if err == nil {
				err = results[0].Err()
			}
			return "OK", err
		},
		func(ctx context.Context, f frontEnd) (any, error) {
			if f.redis != nil {
				return nil, errNoEquivalent
			}
			put := client.TxnPut(f.key(key), []byte(value))
			put.ContentType, put.TTL = op(f).ContentType, op(f).TTL
			_, err := f.db.Txn(ctx, client.Txn{Then: []client.TxnOp{put}})
			return "OK", err
		},
	}
}

func getRequest(key string) request {
	return func(ctx context.Context, f frontEnd) (any, error) {
		if f.redis != nil {
			return commandRequest("GET", key)(ctx, f)
		}
		item, err := f.db.Get(ctx, f.key(key))
		if errors.Is(err, client.ErrNotFound) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		return string(item.Value), nil
	}
}

func keysRequest(prefix string) request {
	return func(ctx context.Context, f frontEnd) (any, error) {
		if f.redis != nil {
			keys, err := f.redis.Keys(ctx, f.key(prefix)+"*").Result()
			return len(keys), err
		}
		count := 0
		for _, err := range f.db.Keys(ctx, f.key(prefix)) {
			count++
			if err != nil {
				return nil, err
			}
		}
		return count, nil
	}
}

// frontEndStep expects a result, or an error of a class whose text matches want.
type frontEndStep struct {
	name     string
	requests []request
	class    error
	want     string
}

func runSteps(t *testing.T, all []frontEnd, steps []frontEndStep) {
	t.Helper()
	for _, step := range steps {
		for i, send := range step.requests {
			for _, f := range all {
				result, err := send(t.Context(), f)
				switch {
				case errors.Is(err, errNoEquivalent):
				case step.class == nil && (err != nil || fmt.Sprint(result) != step.want):
					t.Errorf("%s, form %d, over %s: got %.80v, %v; want %.80s", step.name, i, f.name, result, err, step.want)
				case step.class == nil:
				case err == nil, f.redis == nil && !errors.Is(err, step.class), !regexp.MustCompile(step.want).MatchString(err.Error()):
					t.Errorf("%s, form %d, over %s: got %.200v; want %v with %q", step.name, i, f.name, err, step.class, step.want)
				}
			}
		}
	}
}

func TestFrontEndsAgree(t *testing.T) {
	t.Parallel()
	const years = 365 * 24 * time.Hour
	one := func(r request) []request { return []request{r} }
	largest, longestKey := strings.Repeat("v", frontEndValue), strings.Repeat("k", 1020)+"@"
	all := frontEnds(t, frontEndToken)
	runSteps(t, all, []frontEndStep{
		{"missing key", one(getRequest("@a")), nil, "<nil>"},
		{"put", putRequests("@a", "1", "", 0), nil, "OK"},
		{"get", one(getRequest("@a")), nil, "1"},
		{"largest value", putRequests("@large", largest, "", 0), nil, "OK"},
		{"its read", []request{getRequest("@large"), commandLine("GET @large")}, nil, largest},
		{"larger value", putRequests("@large", largest+"v", "", 0), client.ErrTooLarge, "limit|exceeds"},
		{"growing too large", one(commandLine("APPEND @large v")), client.ErrTooLarge, "limit|exceeds"},
		{"longest key", putRequests(longestKey, "1", "", 0), nil, "OK"},
		{"longer key", append(putRequests(longestKey+"k", "1", "", 0), getRequest(longestKey+"k"), commandRequest("GET", longestKey+"k")), client.ErrBadRequest,
			"(the key has 1025 bytes, the limit is 1024|ERR the key is longer than 1024 bytes); use a hash of it"},
		{"empty key", append(putRequests("", "1", "", 0), commandRequest("GET", "")), client.ErrBadRequest, "empty"},
		{"binary key", putRequests("@\xff\x00", "\xfe", "", 0), nil, "OK"},
		{"TTL of 200 years", putRequests("@ttl", "1", "", 200*years), nil, "OK"},
		{"negative TTL", putRequests("@ttl", "1", "", -time.Second), client.ErrBadRequest, "above zero|invalid expire"},
		{"content type in UTF-8", putRequests("@café", "1", `text/plain; name="café"`, 0), nil, "OK"},
		{"content type with a tab", putRequests("@tab", "1", "text/plain;\ta=b", 0), nil, "OK"},
		{"content type in Latin-1", putRequests("@latin", "1", "text/plain; name=\"caf\xe9\"", 0)[:1], nil, "OK"},
		{"reserved content type", putRequests("@a", "1", "\x00h", 0), client.ErrBadRequest, "control character"},
		{"long content type", putRequests("@a", "1", strings.Repeat("t", 256), 0), client.ErrBadRequest, "limit is 255"},

		{"per key", one(commandLine("INCRBY @a 4")), nil, "5"},
		{"several reads", one(commandLine("MGET @a @none")), nil, "[5 <nil>]"},
		{"collection", one(commandLine("RPUSH @list x y z")), nil, "3"},
		{"wrong type", one(commandLine("INCR @list")), client.ErrRefused, "WRONGTYPE"},
		{"syntax error", one(commandLine("SET @a 1 NO")), client.ErrBadRequest, "ERR syntax error"},
		{"arity", one(commandLine("GET")), client.ErrBadRequest, "wrong number of arguments"},
		{"executor", one(commandLine("LMOVE @list @other LEFT LEFT")), nil, "x"},
		{"executor's error", one(commandLine("RENAME @none @b")), client.ErrRefused, "ERR no such key"},
		{"blocking", one(commandLine("BLMOVE @list @other LEFT LEFT 1")), nil, "y"},
		{"large collection", one(commandRequest("RPUSH", "@list", largest[:9000], largest[:9000], largest[:9000])), nil, "4"},
		{"its length", one(commandLine("LLEN @list")), nil, "4"},
		{"quick script", one(commandRequest("EVAL", "return redis.call('incr', KEYS[1])", "1", "@a")), nil, "6"},
		{"local script", one(commandRequest("EVAL", "for i = 1, 6e4 do end return redis.call('incr', KEYS[1])", "1", "@a")), nil, "7"},
		{"undeclared keys", one(commandRequest("EVAL", "return redis.call('get', '@a') + redis.call('llen', '@other')", "0")), nil, "9"},
		{"script's error", one(commandRequest("EVAL", "return redis.error_reply('MINE no')", "0")), client.ErrRefused, "MINE no"},
		{"unknown script", one(commandRequest("EVALSHA", strings.Repeat("0", 40), "0")), client.ErrRefused, "NOSCRIPT"},
		{"listing", one(keysRequest("@li")), nil, "1"},
	})

	// Whatever was accepted can be exported, and imported into another cluster.
	exported := exportOf(t, all[0])
	target := frontEnds(t, frontEndToken)[0]
	importInto(t, target, exported)
	if again := exportOf(t, target); again != exported {
		t.Errorf("the import has %d bytes of records, the export %d", len(again), len(exported))
	}
	if item, err := target.db.Get(t.Context(), "embdlatin"); err != nil || item.ContentType != "text/plain; name=\"caf\xe9\"" {
		t.Errorf("got %+v, %v", item, err)
	}
}

func TestFrontEndsAgreeOnPermissions(t *testing.T) {
	t.Parallel()
	runSteps(t, frontEnds(t, scopedToken), []frontEndStep{
		{"own key", putRequests("mine/@", "1", "", 0), nil, "OK"},
		{"own listing", []request{keysRequest("mine/@")}, nil, "1"},
		{"foreign key", append(putRequests("other", "1", "", 0), getRequest("other"), keysRequest("m"),
			commandLine("MGET mine/@ other"), commandLine("RENAME mine/@ other"), commandLine("BLPOP other 1"),
			commandRequest("EVAL", "return 1", "1", "other"), commandRequest("EVAL", "return redis.call('get', 'other')", "0"),
		), client.ErrForbidden, `begin with \\?"mine/`},
		{"unchanged", []request{getRequest("mine/@")}, nil, "1"},
	})
}

// Release 85f0f7e exported the bytes of a content type unchanged, even if they were not UTF-8.
func TestImportAcceptsContentTypesOfEarlierExports(t *testing.T) {
	t.Parallel()
	f := frontEnds(t, frontEndToken)[0]
	for _, contentType := range []string{"café", "caf\xe9"} {
		importInto(t, f, `{"key":"k","value":"v","content_type":"`+contentType+`"}`+"\n")
		if item, err := f.db.Get(t.Context(), "k"); err != nil || item.ContentType != contentType {
			t.Errorf("%q: got %+v, %v", contentType, item, err)
		}
	}
}

func exportOf(t *testing.T, f frontEnd) string {
	t.Helper()
	var out bytes.Buffer
	if err := f.db.(*client.Client).ExportTo(t.Context(), "", &out); err != nil {
		t.Fatal(err)
	}
	return strings.Join(slices.Sorted(strings.Lines(out.String())), "")
}

func importInto(t *testing.T, f frontEnd, records string) {
	t.Helper()
	totals, err := f.db.(*client.Client).Import(t.Context(), client.NDJSON, strings.NewReader(records), func(line client.BulkLine) {
		if line.Error != "" {
			t.Errorf("line %d: %s", line.Line, line.Error)
		}
	})
	if err != nil || totals.Stored == 0 {
		t.Errorf("import: %+v, %v", totals, err)
	}
}
