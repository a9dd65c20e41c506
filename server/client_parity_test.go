package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// anyClient has the methods that the embedded client shares with the HTTP client, apart from Watch.
type anyClient interface {
	store
	commander
}

// parityCall is a call on key, which has the value "1" beforehand. It returns a summary of its results.
type parityCall func(ctx context.Context, db anyClient, key string) (string, error)

func parityGet(opts ...client.Option) parityCall {
	return func(ctx context.Context, db anyClient, key string) (string, error) {
		item, err := db.Get(ctx, key, opts...)
		if err != nil {
			return "", err
		}
		return string(item.Value), nil
	}
}

func parityPut(value []byte, opts ...client.Option) parityCall {
	return func(ctx context.Context, db anyClient, key string) (string, error) {
		_, err := db.Put(ctx, key, value, opts...)
		return "", err
	}
}

func parityAdd(opts ...client.Option) parityCall {
	return func(ctx context.Context, db anyClient, key string) (string, error) {
		sum, err := db.Add(ctx, key, 1, opts...)
		return fmt.Sprint(sum), err
	}
}

func parityAppend(data []byte, opts ...client.Option) parityCall {
	return func(ctx context.Context, db anyClient, key string) (string, error) {
		return "", db.Append(ctx, key, data, opts...)
	}
}

func parityDelete(opts ...client.Option) parityCall {
	return func(ctx context.Context, db anyClient, key string) (string, error) {
		return "", db.Delete(ctx, key, opts...)
	}
}

func summarize(results []client.BatchResult) string {
	var summary []string
	for _, r := range results {
		summary = append(summary, fmt.Sprintf("%s %d %q", r.Op, r.Status, r.RawValue()))
	}
	return strings.Join(summary, ", ")
}

func parityBatch(ops func(key string) []client.BatchOp, opts ...client.Option) parityCall {
	return func(ctx context.Context, db anyClient, key string) (string, error) {
		results, err := db.Batch(ctx, ops(key), opts...)
		return summarize(results), err
	}
}

// parityOp is a batch of one operation, which gets the key unless it has one.
func parityOp(op client.BatchOp, opts ...client.Option) parityCall {
	return parityBatch(func(key string) []client.BatchOp {
		own := op
		if own.Key == nil {
			own.Key = &key
		}
		return []client.BatchOp{own}
	}, opts...)
}

func parityTxn(txn func(key string) client.Txn) parityCall {
	return func(ctx context.Context, db anyClient, key string) (string, error) {
		result, err := db.Txn(ctx, txn(key))
		if err != nil {
			return "", err
		}
		return fmt.Sprint(result.Succeeded, summarize(result.Results)), nil
	}
}

func parityCommand(db int, name string, opts ...client.Option) parityCall {
	return func(ctx context.Context, c anyClient, key string) (string, error) {
		var args []string
		if name != "" {
			args = []string{name, key}
		}
		reply, err := c.Command(ctx, db, args, opts...)
		return string(reply), err
	}
}

func parityRecords(keys func(key string) client.KeyRange, limit int) parityCall {
	return func(ctx context.Context, db anyClient, key string) (string, error) {
		var values string
		for r, err := range db.Records(ctx, keys(key), limit) {
			if err != nil {
				return "", err
			}
			values += string(r.RawValue())
		}
		return values, nil
	}
}

// parityCalls combines each method with each unusual option, and adds unusual arguments.
func parityCalls() map[string]parityCall {
	two := []byte("2")
	prefix := func(key string) client.KeyRange { return client.KeyRange{Prefix: key} }
	calls := map[string]parityCall{
		"put nil":            parityPut(nil),
		"append nil":         parityAppend(nil),
		"append binary":      parityAppend([]byte{0xff}),
		"nil batch":          parityBatch(func(string) []client.BatchOp { return nil }),
		"empty batch":        parityBatch(func(string) []client.BatchOp { return []client.BatchOp{} }),
		"op without a key":   parityBatch(func(string) []client.BatchOp { return []client.BatchOp{{Op: "get"}} }),
		"op with empty key":  parityOp(client.GetOp("")),
		"op with long key":   parityOp(client.GetOp(strings.Repeat("k", 1025))),
		"op with two keys":   parityOp(client.BatchOp{Op: "get", KeyB64: []byte("other")}),
		"op without a name":  parityOp(client.BatchOp{}),
		"op of a txn":        parityOp(client.BatchOp{Op: "append", Value: new("2")}),
		"op without a value": parityOp(client.BatchOp{Op: "put"}),
		"op with no bytes":   parityOp(client.BatchOp{Op: "put", ValueB64: []byte{}}),
		"op with two values": parityOp(client.BatchOp{Op: "put", Value: new("2"), ValueB64: []byte("3")}),
		"op with bad text":   parityOp(client.BatchOp{Op: "put", Value: new("\xff")}),
		"op too large":       parityOp(client.BatchOp{Op: "put", ValueB64: make([]byte, 1001)}),
		"op with days":       parityOp(client.BatchOp{Op: "put", Value: new("2"), TTL: "7d"}),
		"op with a bad TTL":  parityOp(client.BatchOp{Op: "put", Value: new("2"), TTL: "soon"}),
		"op with two TTLs":   parityOp(client.BatchOp{Op: "put", Value: new("2"), TTL: "1h"}, client.TTL(48*time.Hour)),
		"op with a bad type": parityOp(client.BatchOp{Op: "put", Value: new("2"), ContentType: "a\nb"}),
		"get op with value":  parityOp(client.BatchOp{Op: "get", Value: new("2")}),
		"get op with TTL":    parityOp(client.BatchOp{Op: "get", TTL: "1h"}),
		"delete op with TTL": parityOp(client.BatchOp{Op: "delete", TTL: "1h"}),
		"empty txn":          parityTxn(func(string) client.Txn { return client.Txn{} }),
		"txn without a test": parityTxn(func(key string) client.Txn { return client.Txn{If: []client.Condition{{Key: &key}}} }),
		"txn with nil value": parityTxn(func(key string) client.Txn { return client.Txn{Then: []client.TxnOp{client.TxnPut(key, nil)}} }),
		"no command":         parityCommand(0, ""),
		"unknown command":    parityCommand(0, "NOPE"),
		"wrong type":         parityCommand(0, "HGETALL"),
		"database -1":        parityCommand(-1, "GET"),
		"database 16":        parityCommand(16, "GET"),
		"records":            parityRecords(prefix, 0),
		"negative limit":     parityRecords(prefix, -1),
		"huge limit":         parityRecords(prefix, 1<<30),
		"reversed range":     parityRecords(func(key string) client.KeyRange { return client.KeyRange{Start: key + "z", End: key} }, 0),
		"reverse":            parityRecords(func(key string) client.KeyRange { return client.KeyRange{Prefix: key, Reverse: true} }, 0),
		"prefix and range":   parityRecords(func(key string) client.KeyRange { return client.KeyRange{Prefix: key, Start: key} }, 0),
		"empty key": func(ctx context.Context, db anyClient, _ string) (string, error) {
			return parityPut(two)(ctx, db, "")
		},
	}
	for name, opt := range map[string]client.Option{
		"IfMatch()":          client.IfMatch(),
		"IfMatch(empty)":     client.IfMatch(""),
		"IfMatch(*)":         client.IfMatch("*"),
		"IfMatch(*, tag)":    client.IfMatch("*", `"x"`),
		"IfMatch(weak)":      client.IfMatch(`W/"x"`),
		"IfMatch(list)":      client.IfMatch(`"x", "y"`),
		"IfNoneMatch()":      client.IfNoneMatch(),
		"IfNoneMatch(empty)": client.IfNoneMatch(""),
		"IfNoneMatch(*)":     client.IfNoneMatch("*"),
		"IfNoneMatch(*,tag)": client.IfNoneMatch("*", `"x"`),
		"IfNoneMatch(weak)":  client.IfNoneMatch(`W/"x"`),
		"IfNoneMatch(gap)":   client.IfNoneMatch(`"x"`, ""),
		"TTL(0)":             client.TTL(0),
		"TTL(1h)":            client.TTL(time.Hour),
		"ContentType":        client.ContentType("text/x"),
		"bad ContentType":    client.ContentType("a\nb"),
		"empty consistency":  client.WithConsistency(""),
		"bad consistency":    client.WithConsistency("most"),
		"capital ALL":        client.WithConsistency("ALL"),
		"ReadReplicas(0)":    client.ReadReplicas(0),
		"ReadReplicas(2)":    client.ReadReplicas(2),
		"WriteReplicas(0)":   client.WriteReplicas(0),
		"WriteReplicas(2)":   client.WriteReplicas(2),
		"KeepVersions":       client.KeepVersions(),
		"ImportDryRun":       client.ImportDryRun(),
	} {
		calls["get, "+name] = parityGet(opt)
		calls["put, "+name] = parityPut(two, opt)
		calls["add, "+name] = parityAdd(opt)
		calls["append, "+name] = parityAppend(two, opt)
		calls["delete, "+name] = parityDelete(opt)
		calls["batch get, "+name] = parityOp(client.BatchOp{Op: "get"}, opt)
		calls["batch put, "+name] = parityOp(client.BatchOp{Op: "put", Value: new("2")}, opt)
		calls["command, "+name] = parityCommand(0, "INCR", opt)
	}
	return calls
}

// outcomeOf makes a call, and describes its result and what has become of the key.
func outcomeOf(t *testing.T, db anyClient, key string, call parityCall) string {
	t.Helper()
	if _, err := db.Put(t.Context(), key, []byte("1")); err != nil {
		t.Fatal(err)
	}
	outcome, err := call(t.Context(), db, key)
	if err != nil {
		outcome = "error"
	}
	for _, code := range append(client.Codes(), client.Code{Err: client.ErrNotModified}, client.Code{Err: client.ErrUnclear}) {
		if errors.Is(err, code.Err) {
			outcome += ": " + code.Err.Error()
		}
	}
	item, err := db.Get(t.Context(), key)
	if err != nil {
		return outcome + "; deleted"
	}
	outcome += fmt.Sprintf("; %q, %s", item.Value, item.ContentType)
	if !item.Expires.IsZero() {
		outcome += ", expires in " + time.Until(item.Expires).Round(time.Hour).String()
	}
	return outcome
}

// isRefusedOnlyOverHTTP reports whether a call is a mistake that the embedded client has always accepted. Accepting it in
// both would hide the mistake, and rejecting it in both would break programs. The comment of Client lists these.
func isRefusedOnlyOverHTTP(call string) bool {
	method, option, _ := strings.Cut(call, ", ")
	isRead := method == "get" || method == "batch get"
	switch {
	case call == "op with two keys", call == "op with two values", option == "KeepVersions" && method != "get":
		return true
	case option == "WriteReplicas(0)" && isRead, option == "ReadReplicas(0)" && !isRead && method != "command":
		return true
	}
	return false
}

func TestClientsAgreeOnUnusualCalls(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Limits: Limits{Value: 1000}})
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	for name, call := range parityCalls() {
		embedded := outcomeOf(t, s.Client(), "embedded/"+name+"/", call)
		overHTTP := outcomeOf(t, remote, "http/"+name+"/", call)
		const refused = `error: malformed request; "1", application/octet-stream`
		isExpected := embedded == overHTTP
		if isRefusedOnlyOverHTTP(name) {
			isExpected = overHTTP == refused && !strings.HasPrefix(embedded, "error")
		}
		if !isExpected {
			t.Errorf("%s: embedded %s; over HTTP %s", name, embedded, overHTTP)
		}
	}
}
