package client

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/thunderdb/thunderdb/internal/network/listfilter"
)

// Folder stands for all keys that start with its name, which ends with a listing's separator.
type Folder struct {
	Key    string `json:"key,omitempty"`
	KeyB64 []byte `json:"key_b64,omitempty"` // set instead of Key if the name is not UTF-8
}

// RawKey returns the folder's full name, which may hold any bytes.
func (f *Folder) RawKey() string { return cmp.Or(string(f.KeyB64), f.Key) }

// Child is a key or a folder. For a folder, KeyInfo has only the name.
type Child struct {
	KeyInfo
	IsFolder bool `json:"folder,omitempty"`
}

// Children iterates in order over one level of a tree: the keys of a range that lack separator after r.Prefix, and once
// each folder that holds the others. It returns the first limit of them, or all if limit is 0.
//
// It stops after the first error, which is [ErrUnsupported] if the node has ignored a parameter.
func (c *Client) Children(ctx context.Context, r KeyRange, separator string, limit int) iter.Seq2[Child, error] {
	return pages(limit, childrenOf, func(cursor string, left int) (*KeyPage, error) {
		return c.ChildPage(ctx, r, separator, cursor, min(left, maxPageKeys))
	})
}

// ChildPage returns one page of [Client.Children]. cursor and limit are as in [Client.KeyPage].
func (c *Client) ChildPage(ctx context.Context, r KeyRange, separator, cursor string, limit int) (*KeyPage, error) {
	if separator == "" {
		return nil, fmt.Errorf("list keys %q: %w: the separator is empty", r.Prefix, ErrBadRequest)
	}
	q := r.query(cursor)
	q["separator"] = append([]string{separator}, listfilter.Separators(ctx)...)
	page, err := c.keyPage(ctx, q, limit)
	if err == nil && page.Folders == nil {
		return nil, ignoredError("separator")
	}
	return page, err
}

func childrenOf(page *KeyPage) []Child {
	children := make([]Child, 0, len(page.Keys)+len(page.Folders))
	for _, k := range page.Keys {
		children = append(children, Child{KeyInfo: k})
	}
	for _, f := range page.Folders {
		children = append(children, Child{KeyInfo: KeyInfo{Key: f.Key, KeyB64: f.KeyB64}, IsFolder: true})
	}
	slices.SortFunc(children, func(a, b Child) int { return cmp.Compare(a.RawKey(), b.RawKey()) })
	if page.Reverse {
		slices.Reverse(children)
	}
	return children
}
