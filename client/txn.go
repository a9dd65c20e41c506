package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

// Txn is a transaction: if all conditions hold, the operations of Then run, and otherwise those of Else.
type Txn struct {
	If   []Condition `json:"if,omitempty"`
	Then []TxnOp     `json:"then,omitempty"`
	Else []TxnOp     `json:"else,omitempty"`
}

// Condition is a key and exactly one test. The functions whose names start with If build one.
type Condition struct {
	Key    *string `json:"key,omitempty"`
	KeyB64 []byte  `json:"key_b64,omitempty"`

	Exists      *bool   `json:"exists,omitempty"`
	ETag        *string `json:"etag,omitempty"`
	NotETag     *string `json:"not_etag,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueB64    []byte  `json:"value_b64,omitzero"`
	NotValue    *string `json:"not_value,omitempty"`
	NotValueB64 []byte  `json:"not_value_b64,omitzero"`
	AtLeast     *int64  `json:"at_least,omitempty"`
	AtMost      *int64  `json:"at_most,omitempty"`
}

func (c Condition) on(key string) Condition {
	c.Key, c.KeyB64 = encode(key)
	return c
}

// IfExists holds if key exists.
func IfExists(key string) Condition { return Condition{Exists: new(true)}.on(key) }

// IfMissing holds if key does not exist.
func IfMissing(key string) Condition { return Condition{Exists: new(false)}.on(key) }

// IfETag holds if key exists and has the given version.
func IfETag(key, etag string) Condition { return Condition{ETag: &etag}.on(key) }

// IfNotETag is the negation of [IfETag].
func IfNotETag(key, etag string) Condition { return Condition{NotETag: &etag}.on(key) }

// IfValue holds if key exists and has the given value.
func IfValue(key string, value []byte) Condition {
	text, b64 := encode(string(value))
	return Condition{Value: text, ValueB64: b64}.on(key)
}

// IfNotValue is the negation of [IfValue].
func IfNotValue(key string, value []byte) Condition {
	text, b64 := encode(string(value))
	return Condition{NotValue: text, NotValueB64: b64}.on(key)
}

// IfAtLeast holds if the integer at key is at least n. A missing key counts as 0.
func IfAtLeast(key string, n int64) Condition { return Condition{AtLeast: &n}.on(key) }

// IfAtMost holds if the integer at key is at most n. A missing key counts as 0.
func IfAtMost(key string, n int64) Condition { return Condition{AtMost: &n}.on(key) }

// TxnOp is an operation of a [Txn]. Its Op may also be add, append or list. Set TTL on a put, add or append,
// ContentType on a put, and Values on a list, if needed.
type TxnOp struct {
	BatchOp
	By *int64 `json:"by,omitempty"` // the increment of an add

	// These select the keys of a list, or those of a delete that has no Key.
	Prefix    *string `json:"prefix,omitempty"`
	PrefixB64 []byte  `json:"prefix_b64,omitempty"`
	Start     *string `json:"start,omitempty"`
	StartB64  []byte  `json:"start_b64,omitempty"`
	End       *string `json:"end,omitempty"`
	EndB64    []byte  `json:"end_b64,omitempty"`

	Limit   int  `json:"limit,omitempty"`
	Reverse bool `json:"reverse,omitempty"`
	Values  bool `json:"values,omitempty"`
}

// TxnGet returns the operation that reads key.
func TxnGet(key string) TxnOp { return TxnOp{BatchOp: GetOp(key)} }

// TxnPut returns the operation that stores value under key.
func TxnPut(key string, value []byte) TxnOp { return TxnOp{BatchOp: PutOp(key, value)} }

// TxnDelete returns the operation that removes key.
func TxnDelete(key string) TxnOp { return TxnOp{BatchOp: DeleteOp(key)} }

// TxnAdd returns the operation that adds n to the integer at key. Its result's value is the sum.
func TxnAdd(key string, n int64) TxnOp { return TxnOp{BatchOp: keyOp("add", key), By: &n} }

// TxnAppend returns the operation that appends data to the value of key.
func TxnAppend(key string, data []byte) TxnOp {
	op := TxnPut(key, data)
	op.Op = "append"
	return op
}

// TxnDeleteRange returns the operation that removes the keys of a range. Its result has their Count. The range must not
// be the zero KeyRange, or be in Reverse. An empty field sets no limit, so check bounds that come from input.
//
// A transaction fails with [ErrTooLarge] if a range has over 10,000 keys or 32 MiB of values, and with [ErrConflict] if
// other clients keep adding keys to it.
func TxnDeleteRange(r KeyRange) TxnOp { return rangeOp("delete", r) }

// TxnList returns the operation that lists the first limit keys of a range in order, or all if limit is 0. Its result has
// Keys and Complete. It can fail like [TxnDeleteRange].
func TxnList(r KeyRange, limit int) TxnOp {
	op := rangeOp("list", r)
	op.Limit = limit
	return op
}

func rangeOp(name string, r KeyRange) TxnOp {
	op := TxnOp{BatchOp: BatchOp{Op: name}, Reverse: r.Reverse}
	hasBounds := r.Start != "" || r.End != ""
	if r.Prefix != "" || !hasBounds { // The node refuses to delete by an empty prefix.
		op.Prefix, op.PrefixB64 = encode(r.Prefix)
	}
	if r.Start != "" {
		op.Start, op.StartB64 = encode(r.Start)
	}
	if r.End != "" {
		op.End, op.EndB64 = encode(r.End)
	}
	return op
}

// ListedKey is a key in the result of [TxnList]. Unless [TxnOp.Values] was set, its Record has no value or elements.
// A large collection never has elements.
type ListedKey struct {
	Record
	ETag string `json:"etag"`
	Size int    `json:"size"` // the value's size in bytes
}

// TxnResult is the outcome of a [Txn].
type TxnResult struct {
	// Succeeded reports whether all conditions held.
	Succeeded bool `json:"succeeded"`
	// Results has one element for each operation of the branch that ran. The only error among them is
	// [ErrNotFound], for a get.
	Results []BatchResult `json:"results"`
}

// Txn runs a transaction on any keys. It is atomic and strictly serializable. Conditions that do not
// hold are not an error: check [TxnResult.Succeeded].
//
// If an operation fails, for example an add on a value that is not an integer ([ErrRefused]), nothing
// is changed. After an error that matches [ErrUnclear], the transaction was applied either entirely or
// not at all, and it is never retried.
func (c *Client) Txn(ctx context.Context, t Txn) (*TxnResult, error) {
	doc, err := json.Marshal(t)
	if err != nil {
		return nil, fmt.Errorf("transaction: encode: %w", err)
	}
	writes := func(op TxnOp) bool { return isWriteOp(op.Op) }
	return c.txn(ctx, doc, slices.ContainsFunc(t.Then, writes) || slices.ContainsFunc(t.Else, writes))
}

func isWriteOp(name string) bool { return name != "get" && name != "list" }

// TxnJSON runs a transaction that is already encoded as JSON, which the node validates. See [Client.Txn].
func (c *Client) TxnJSON(ctx context.Context, doc []byte) (*TxnResult, error) {
	type step struct{ Op string }
	var t struct{ Then, Else []step }
	if json.Unmarshal(doc, &t) != nil {
		return c.txn(ctx, doc, true)
	}
	writes := func(s step) bool { return isWriteOp(s.Op) }
	return c.txn(ctx, doc, slices.ContainsFunc(t.Then, writes) || slices.ContainsFunc(t.Else, writes))
}

func (c *Client) txn(ctx context.Context, doc []byte, write bool) (*TxnResult, error) {
	r := &request{
		method: http.MethodPost, path: "/v1/txn", header: http.Header{"Content-Type": {"application/json"}}, body: doc,
		write: write, conditional: true,
	}
	var result TxnResult
	err := c.send(ctx, r, func(resp *http.Response) error {
		answer, err := readBody(resp)
		result = TxnResult{}
		if err != nil {
			return err
		}
		if json.Unmarshal(answer, &result) != nil || result.Results == nil {
			return fmt.Errorf("the response is not the result of a transaction: %.64q", answer)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("transaction: %w", err)
	}
	return &result, nil
}
