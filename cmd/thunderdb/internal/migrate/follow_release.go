package migrate

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
)

// releasePasses bounds the passes of a release. A key that a client renames can escape one.
const releasePasses = 5

// release restores all held expiries. Clients may write meanwhile.
func (t *target) release(ctx context.Context, fields bool) error {
	t.held.forgetBefore(time.Now().Add(-time.Second).UnixMilli())
	if err := t.do(ctx, t.held.releaseOps()...); err != nil {
		return err
	}
	for range releasePasses {
		found, err := t.releaseKeys(ctx)
		if err == nil && fields {
			err = t.listAll(ctx, func(db int, keys []client.KeyInfo) error { return t.releaseFields(ctx, db, keys) })
		}
		if err != nil || !found {
			return err
		}
	}
	return nil
}

// releaseKeys makes one pass, and reports whether it has found a held expiry.
func (t *target) releaseKeys(ctx context.Context) (found bool, err error) {
	err = t.listAll(ctx, func(db int, keys []client.KeyInfo) error {
		var ops []op
		for _, k := range keys {
			if k.Expires != nil && isHeld(k.Expires.UnixMilli()) {
				found = true
				ops = append(ops, call(db, "release", k.RawKey()))
			}
		}
		return t.do(ctx, ops...)
	})
	return found, err
}

// scanFieldsScript takes pairs of a key and an HSCAN cursor. Until it has seen about 1,000 fields, it returns
// a list for each: the next cursor, and the fields that have an expiry.
const scanFieldsScript = `
local results, seen = {}, 0
for i = 1, #ARGV, 2 do
	local page = redis.pcall('HSCAN', ARGV[i], ARGV[i + 1], 'COUNT', 500, 'NOVALUES')
	local result = {page[1] or '0'}
	for _, field in ipairs(page[2] or {}) do
		seen = seen + 1
		if redis.call('HPEXPIRETIME', ARGV[i], 'FIELDS', 1, field)[1] > 0 then result[#result + 1] = field end
	end
	results[#results + 1] = result
	if seen >= 1000 then break end
end
return results`

func (t *target) releaseFields(ctx context.Context, db int, keys []client.KeyInfo) error {
	const maxArgs = 2 * 100
	var scans []string // Each unfinished hash has its name and cursor here.
	for _, k := range keys {
		if k.Type == collection.Hash.String() {
			scans = append(scans, k.RawKey(), "0")
		}
	}
	for len(scans) > 0 {
		args := append([]string{"EVAL_RO", scanFieldsScript, "0"}, scans[:min(len(scans), maxArgs)]...)
		var results [][]client.String
		if err := t.read(ctx, call(db, args...), &results); err != nil {
			return err
		}
		var ops []op
		for _, result := range results {
			name := scans[0]
			scans = scans[2:]
			if cursor := string(result[0]); cursor != "0" {
				scans = append(scans, name, cursor)
			}
			if len(result) > 1 { // A listing can show the expiry of the last field in place of the key's.
				ops = append(ops, call(db, "release", name))
			}
			for _, field := range result[1:] {
				ops = append(ops, call(db, "releaseField", name, string(field)))
			}
		}
		if err := t.do(ctx, ops...); err != nil {
			return err
		}
	}
	return nil
}
