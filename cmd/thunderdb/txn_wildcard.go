package main

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/client"
)

// txnStep has the fields of a transaction's operation that can hold a pattern. Their _b64 forms are always literal.
type txnStep struct{ Op, Key, Prefix, Start, End string }

// checkTxn returns an error if an operation would select nothing, because it was written with a pattern. The check
// comes before the transaction, whose other operations could not be undone. So it covers both branches.
func checkTxn(ctx context.Context, c *client.Client, doc []byte) error {
	var t struct{ Then, Else []txnStep }
	if json.Unmarshal(doc, &t) != nil {
		return nil // The node says what is wrong.
	}
	if err := checkBranch(ctx, c, "then", t.Then); err != nil {
		return err
	}
	return checkBranch(ctx, c, "else", t.Else)
}

func checkBranch(ctx context.Context, c *client.Client, name string, steps []txnStep) error {
	var written []string
	for _, step := range steps {
		if step.Op == "put" || step.Op == "add" || step.Op == "append" {
			written = append(written, step.Key)
		}
	}
	for i, step := range steps {
		var err error
		switch {
		case step.Op == "delete" && step.Key != "":
			err = checkTxnKey(ctx, c, step.Key, written)
		case step.Op == "delete" || step.Op == "list":
			r := client.KeyRange{Prefix: step.Prefix, Start: step.Start, End: step.End}
			err = checkRange(ctx, c, r, txnLister(ctx, c, written))
		}
		if err != nil {
			return fmt.Errorf("%s[%d]: %w; if it is meant literally, use the field's _b64 form", name, i, err)
		}
	}
	return nil
}

// checkTxnKey returns an error if a key to delete will not exist, and was meant as a pattern.
func checkTxnKey(ctx context.Context, c *client.Client, key string, written []string) error {
	isMissing := isMissingPattern(ctx, c, key, nil) && !slices.Contains(written, key)
	if !isMissing || !txnLister(ctx, c, written).mayMatch(key) {
		return nil
	}
	return wildcardError("key", key, fmt.Sprintf(`replace it with "prefix":%q`, strings.TrimRight(key, "*")))
}

// maxTxnListed limits the search for a key that matches a pattern, which covers the database if a wildcard comes first.
const maxTxnListed = 1000

// txnLister lists the keys that a transaction writes, and then the first ones of the cluster.
func txnLister(ctx context.Context, c *client.Client, written []string) keyLister {
	return func(prefix string) iter.Seq2[client.KeyInfo, error] {
		return func(yield func(client.KeyInfo, error) bool) {
			for _, key := range written {
				if strings.HasPrefix(key, prefix) && !yield(client.KeyInfo{Key: key}, nil) {
					return
				}
			}
			listed := 0
			for key, err := range c.Keys(ctx, prefix) {
				listed++
				if !yield(key, err) || listed == maxTxnListed {
					return
				}
			}
		}
	}
}
