package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
	"unicode/utf8"
)

// GetOp returns the batch operation that reads key.
func GetOp(key string) BatchOp { return keyOp("get", key) }

// DeleteOp returns the batch operation that removes key.
func DeleteOp(key string) BatchOp { return keyOp("delete", key) }

// PutOp returns the batch operation that stores value under key. Set ContentType and TTL on
// the result if needed.
func PutOp(key string, value []byte) BatchOp {
	op := keyOp("put", key)
	op.Value, op.ValueB64 = encode(string(value))
	return op
}

func keyOp(verb, key string) BatchOp {
	op := BatchOp{Op: verb}
	op.Key, op.KeyB64 = encode(key)
	return op
}

// encodable returns op in a form that JSON carries without loss. It gets the batch's TTL, if any, unless it has its own.
func encodable(op BatchOp, batchTTL *time.Duration) BatchOp {
	if op.Key != nil && op.KeyB64 == nil {
		op.Key, op.KeyB64 = encode(*op.Key)
	}
	if op.Op == "put" && len(op.ValueB64) == 0 {
		switch {
		case op.Value == nil: // Empty bytes would be omitted.
			op.Value = new("")
			op.ContentType = cmp.Or(op.ContentType, "application/octet-stream")
		case !utf8.ValidString(*op.Value):
			op.Value, op.ValueB64 = encode(*op.Value)
			op.ContentType = cmp.Or(op.ContentType, "text/plain; charset=utf-8")
		}
	}
	if op.TTL == "" && batchTTL != nil {
		op.TTL = batchTTL.String()
	}
	return op
}

// RawKey returns the key, which may hold any bytes.
func (r *BatchResult) RawKey() string { return decode(r.Key, r.KeyB64) }

// RawValue returns the value read by a get operation.
func (r *BatchResult) RawValue() []byte { return []byte(decode(r.Value, r.ValueB64)) }

// Err returns the operation's error, or nil if it succeeded. It also matches [ErrUnclear] if the
// operation is a write that may have been applied.
func (r *BatchResult) Err() error {
	if r.Status < 300 {
		return nil
	}
	p := &Problem{Title: title(r.Status), Status: r.Status, Detail: r.Error, Until: r.Until}
	for _, c := range Codes() {
		if c.Status == r.Status {
			p.Code = c.Name
			p.Retryable = c.Retryable
			break
		}
	}
	var err error = p
	if r.Op != "get" && (!r.Until.IsZero() || errors.Is(p, ErrInternal)) {
		p.Applied = "unknown"
		err = fmt.Errorf("%w: %w", ErrUnclear, p)
	}
	return fmt.Errorf("%s %q: %w", r.Op, r.RawKey(), err)
}

// Batch runs up to 10,000 operations in one request and returns their results in the same
// order. It is not atomic, but operations on the same key run in order. A nil error means that
// the batch was accepted: check [BatchResult.Err] for each operation. Consistency options
// apply to every operation. A batch is retried if all its operations were unavailable and changed nothing.
func (c *Client) Batch(ctx context.Context, ops []BatchOp, opts ...Option) ([]BatchResult, error) {
	settings := settingsOf(opts)
	sent := make([]BatchOp, len(ops))
	for i, op := range ops {
		sent[i] = encodable(op, settings.TTL)
	}
	body, err := json.Marshal(sent)
	if err != nil {
		return nil, fmt.Errorf("batch: encode: %w", err)
	}
	r := &request{method: http.MethodPost, path: "/v1/batch", body: body}
	if !slices.ContainsFunc(ops, func(op BatchOp) bool { return op.Op != "put" }) {
		settings.TTL = nil // The operations have it. Otherwise the node rejects it.
	}
	settings.ContentType = "application/json"
	r.applySettings(settings)
	for i := range ops {
		r.write = r.write || ops[i].Op != "get"
	}
	var results, refused []BatchResult
	err = c.send(ctx, r, func(resp *http.Response) error {
		results = nil // Unmarshal would keep the fields of an earlier attempt.
		answer, err := readBody(resp)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(answer, &results); err != nil {
			return fmt.Errorf("decode response: %w", err)
		}
		if len(results) != len(ops) {
			return fmt.Errorf("%d results for %d operations", len(results), len(ops))
		}
		if !isRefused(results) {
			return nil
		}
		refused = results
		return refusal{&Problem{
			Title: ErrUnavailable.Error(), Status: http.StatusServiceUnavailable, Code: "unavailable", Retryable: true,
			Detail: results[0].Error, Node: resp.Header.Get("ThunderDB-Node"),
		}}
	})
	if errors.As(err, new(refusal)) && !errors.Is(err, ErrUnclear) { // No other node has done better.
		return refused, nil
	}
	if err != nil {
		return nil, fmt.Errorf("batch: %w", err)
	}
	if r.wasUnclear {
		markUnclear(results, time.Now().Add(maxLateness))
	}
	return results, nil
}

// maxLateness is how long a node may still apply a write that it has not answered, including the clocks' skew.
const maxLateness = 10*time.Second + 500*time.Millisecond

// markUnclear gives an unknown outcome to the failed writes of a repeated batch, which an earlier attempt may have applied.
func markUnclear(results []BatchResult, until time.Time) {
	for i := range results {
		r := &results[i]
		if r.Op == "get" || r.Status < 300 || !r.Until.IsZero() {
			continue
		}
		r.Error = "an attempt has an unknown outcome (a later attempt: " + title(r.Status) + ")"
		r.Status = http.StatusServiceUnavailable
		r.Until = until
	}
}

// isRefused reports whether all operations of a batch have found too few replicas, and certainly changed nothing.
func isRefused(results []BatchResult) bool {
	for i := range results {
		if results[i].Status != http.StatusServiceUnavailable || !results[i].Until.IsZero() {
			return false
		}
	}
	return len(results) > 0
}
