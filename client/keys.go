package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/http"
	"net/url"
	"strconv"

	jsonv2 "github.com/go-json-experiment/json"

	"github.com/thunderdb/thunderdb/internal/network/listfilter"
)

// RawKey returns the key, which may hold any bytes.
func (k *KeyInfo) RawKey() string {
	if k.KeyB64 != nil {
		return string(k.KeyB64)
	}
	return k.Key
}

// Keys iterates over the keys that start with prefix, fetching pages as needed. Each key
// appears once, unsorted. Keys written during the iteration may or may not appear. Iteration
// stops after the first error.
func (c *Client) Keys(ctx context.Context, prefix string) iter.Seq2[KeyInfo, error] {
	return pages(0, keysOf, func(cursor string, _ int) (*KeyPage, error) { return c.KeyPage(ctx, prefix, cursor, 0) })
}

func keysOf(page *KeyPage) []KeyInfo { return page.Keys }

// pages iterates over the first limit items of a listing, or over all if limit is 0.
func pages[T any](limit int, itemsOf func(*KeyPage) []T, fetch func(cursor string, left int) (*KeyPage, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		cursor := ""
		left := cmp.Or(limit, math.MaxInt)
		for {
			page, err := fetch(cursor, left)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, k := range itemsOf(page) {
				left--
				if !yield(k, nil) || left == 0 {
					return
				}
			}
			if page.Complete {
				return
			}
			cursor = page.Cursor
		}
	}
}

// KeyPage returns one page of up to limit keys (1,000 if limit is 0). Pass an empty cursor for
// the first page, then the previous page's Cursor.
func (c *Client) KeyPage(ctx context.Context, prefix, cursor string, limit int) (*KeyPage, error) {
	return c.keyPage(ctx, KeyRange{Prefix: prefix}.query(cursor), limit)
}

func (c *Client) keyPage(ctx context.Context, q url.Values, limit int) (*KeyPage, error) {
	if limit != 0 {
		q.Set("limit", strconv.Itoa(limit))
	}
	listfilter.Apply(ctx, q)
	type listing struct {
		KeyPage
		Separators int `json:"separators"` // It is missing if the node used only one.
	}
	page, err := getPage[listing](ctx, c, q)
	if err != nil {
		return nil, err
	}
	if err := page.check(q); err != nil {
		return nil, err
	}
	if len(q["separator"]) > 1 && page.Separators == 0 {
		return nil, ignoredError("separator")
	}
	return &page.KeyPage, nil
}

// ignoredError names a parameter that a page does not confirm, so that it is not the listing that was asked for. It is
// ErrUnsupported without its text, which would blame the store.
type ignoredError string

func (e ignoredError) Error() string {
	return fmt.Sprintf("the node has ignored the parameter %q: upgrade it, or check whether a proxy removes that", string(e))
}

func (ignoredError) Unwrap() error { return ErrUnsupported }

// getPage returns the page of a listing that q asks for.
func getPage[T any](ctx context.Context, c *Client, q url.Values) (*T, error) {
	what := fmt.Sprintf("list keys %q", q.Get("prefix"))
	return requestDecoded[T](ctx, c, what, &request{method: http.MethodGet, path: "/v1/keys", query: q.Encode()}, unmarshalPage)
}

// unmarshalPage uses the next version of encoding/json, because decoding is most of the client's work for a listing.
func unmarshalPage(body []byte, page any) error {
	if err := jsonv2.Unmarshal(body, page); err != nil {
		return errors.New(err.Error()) // It may match io.ErrUnexpectedEOF, which would blame the connection.
	}
	return nil
}

// check returns an error if the page that was requested with q has the wrong direction, or would make its listing endless.
func (p *KeyPage) check(q url.Values) error {
	if q.Has("reverse") && !p.Reverse {
		return ignoredError("reverse")
	}
	if !p.Complete && (p.Cursor == "" || p.Cursor == q.Get("cursor")) {
		return fmt.Errorf("list keys %q: the node returned an incomplete page without a new cursor", q.Get("prefix"))
	}
	return nil
}

// getJSON returns the document at path. what names the operation in the error.
func getJSON[T any](ctx context.Context, c *Client, what, path, query string) (*T, error) {
	return requestJSON[T](ctx, c, what, &request{method: http.MethodGet, path: path, query: query})
}

func requestJSON[T any](ctx context.Context, c *Client, what string, r *request) (*T, error) {
	return requestDecoded[T](ctx, c, what, r, json.Unmarshal)
}

func requestDecoded[T any](ctx context.Context, c *Client, what string, r *request, unmarshal func([]byte, any) error) (*T, error) {
	var doc *T
	var decodeErr error // Another attempt would not help, unless the response was truncated.
	err := c.send(ctx, r, func(resp *http.Response) error {
		body, err := readBody(resp)
		if err != nil {
			return err
		}
		doc = new(T)
		decodeErr = unmarshal(body, doc)
		if decodeErr != nil { // Otherwise unmarshal has validated the body, which is most of its work.
			return checkWhole(resp, body)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	if decodeErr != nil {
		return nil, fmt.Errorf("%s: decode %s: %w", what, r.path, decodeErr)
	}
	return doc, nil
}
