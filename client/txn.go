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

// TxnOp is an operation of a [Txn]. Its Op may also be add or append. Set TTL on a put, add or append,
// and ContentType on a put, if needed.
type TxnOp struct {
	BatchOp
	By *int64 `json:"by,omitempty"` // the increment of an add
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
	writes := func(op TxnOp) bool { return op.Op != "get" }
	return c.txn(ctx, doc, slices.ContainsFunc(t.Then, writes) || slices.ContainsFunc(t.Else, writes))
}

// TxnJSON runs a transaction that is already encoded as JSON, which the node validates. It is always treated as a
// write. See [Client.Txn].
func (c *Client) TxnJSON(ctx context.Context, doc []byte) (*TxnResult, error) {
	return c.txn(ctx, doc, true)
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
