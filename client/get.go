package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// Item is a value with its metadata.
type Item struct {
	Value       []byte // nil after Head
	Size        int64  // the value's size in bytes
	ContentType string
	ETag        string    // quotes included, ready for IfMatch
	Modified    time.Time // the time of the last write, truncated to seconds
	Expires     time.Time // zero if the key has no TTL
	Owner       string    // the node that owns the key
	Receipt     string    // replica counts: n=3; r=2; answered=2; ...

	// Type is empty for a string. For a "hash", "list", "set", "zset" or "stream", Value is JSON that decodes
	// into a [Hash], a slice of [String] or a slice of [ScoredMember].
	Type string
}

// Get returns the value of key. It returns [ErrNotFound] if the key is missing or expired, and
// [ErrNotModified] if an [IfNoneMatch] ETag matches. A [TTL] is an [ErrBadRequest]: to read a key and
// renew its TTL, run GETEX with [Client.Command].
func (c *Client) Get(ctx context.Context, key string, opts ...Option) (*Item, error) {
	item, err := c.read(ctx, keyRequest(http.MethodGet, key, opts))
	if err != nil {
		return nil, fmt.Errorf("get %q: %w", key, err)
	}
	return item, nil
}

// Head is like [Client.Get] but returns only the metadata.
func (c *Client) Head(ctx context.Context, key string, opts ...Option) (*Item, error) {
	item, err := c.read(ctx, keyRequest(http.MethodHead, key, opts))
	if err != nil {
		return nil, fmt.Errorf("head %q: %w", key, err)
	}
	return item, nil
}

var errTTLOnRead = fmt.Errorf("%w: a read does not renew a TTL; to read a key and renew its TTL, run the command GETEX", ErrBadRequest)

func (c *Client) read(ctx context.Context, r *request) (*Item, error) {
	if r.header != nil && r.header.Get("ThunderDB-TTL") != "" { // A node would ignore it.
		return nil, errTTLOnRead
	}
	var item Item
	var modified = true
	err := c.send(ctx, r, func(resp *http.Response) error {
		if resp.StatusCode == http.StatusNotModified {
			modified = false
			return nil
		}
		item = itemOf(resp)
		if r.method == http.MethodHead {
			return nil
		}
		var err error
		item.Value, err = readBody(resp)
		item.Size = int64(len(item.Value))
		return err
	})
	if err != nil {
		return nil, err
	}
	if !modified {
		return nil, ErrNotModified
	}
	return &item, nil
}

// itemOf builds an Item, without its value, from the response headers.
func itemOf(resp *http.Response) Item {
	h := resp.Header
	// A missing or invalid time is left zero.
	modified, _ := http.ParseTime(h.Get("Last-Modified"))
	expires, _ := time.Parse(time.RFC3339Nano, h.Get(headerExpires))
	return Item{
		Size:        max(0, resp.ContentLength),
		ContentType: h.Get("Content-Type"),
		ETag:        strings.TrimPrefix(h.Get(headerETag), "W/"), // added by a compressing proxy
		Type:        h.Get(headerType),
		Modified:    modified,
		Expires:     expires,
		Owner:       h.Get(headerOwner),
		Receipt:     h.Get(headerReceipt),
	}
}

// maxPrealloc limits how much is allocated in advance for a body, because Content-Length may be wrong.
const maxPrealloc = 8 << 20

// readBody returns the whole body of resp, never nil.
func readBody(resp *http.Response) ([]byte, error) {
	if resp.ContentLength < 0 || resp.ContentLength > maxPrealloc {
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			return nil, fmt.Errorf("read response: %w", err)
		}
		return body, nil
	}
	body := make([]byte, resp.ContentLength)
	if _, err := io.ReadFull(resp.Body, body); err != nil {
		return nil, fmt.Errorf("read response: %w", err)
	}
	return body, nil
}
