package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/internal/vocab/importstate"
	"github.com/thunderdb/thunderdb/kv"
)

// Unless the user passes --start-over, a complete copy is not replaced if:
//
//   - the source has lost its data (see follow_origin.go);
//   - a client has written to an imported key, in which case the import does not resume either;
//   - the source refuses writes, as it does after the cut-over;
//   - after an interruption, the source has a key that a client may have deleted or created in the cluster.

const keepOrReplace = "run " + importstate.FinishCommand + " to keep the cluster's data, or add --start-over to replace it with the source's"

var errSourceLost = errors.New("the source has restarted or was replaced, and may have lost keys that were copied from it; " + keepOrReplace)

// inUseError is the evidence that clients have switched to the cluster.
type inUseError string

func (e inUseError) Error() string {
	return string(e) + ", so continuing could undo writes made after the cut-over; " + keepOrReplace
}

// checkReplaceable returns an error if new snapshots from these masters could undo clients' writes.
// interrupted lists the shards that no import has followed for a while. They must not be applying writes.
func (f *Follower) checkReplaceable(ctx context.Context, masters []Server, interrupted []int) error {
	s, err := f.target.state(ctx)
	if err != nil || !s.copied() {
		return err
	}
	err = f.target.eachClientWrite(ctx, func(keys map[key]time.Time) error {
		if err := f.target.checkNotImported(ctx, s, keys); err != nil || len(interrupted) == 0 {
			return err
		}
		return f.checkNotInSource(ctx, masters, slices.Collect(maps.Keys(keys)), "was created in both the cluster and the source")
	})
	if err != nil {
		return err
	}
	for _, master := range masters {
		if f.source.RefusesWrites(ctx, master) {
			return fmt.Errorf("the import cannot resume, and %s refuses writes, so clients may have switched; %s", master.Addr, keepOrReplace)
		}
	}
	for _, shard := range interrupted {
		if err := f.checkNoneDeleted(ctx, masters, shard); err != nil {
			return err
		}
	}
	return nil
}

// checkUnused returns an inUseError if a client has written to an imported key. It does not need the source.
func (t *target) checkUnused(ctx context.Context, s state) error {
	if evidence := s[fieldInUse]; evidence != "" {
		return inUseError(evidence)
	}
	return t.eachClientWrite(ctx, func(keys map[key]time.Time) error { return t.checkNotImported(ctx, s, keys) })
}

func (t *target) checkNotImported(ctx context.Context, s state, written map[key]time.Time) (found error) {
	for shard := range int(s.number(fieldShards)) {
		m, err := openManifest(ctx, t, shard)
		if err != nil {
			return err
		}
		err = m.scan(ctx, func(k key) {
			if at, ok := written[k]; ok && found == nil {
				found = inUseError(fmt.Sprintf("%v was written in the cluster at %s", k, at.UTC().Format(time.RFC3339)))
			}
		})
		if err := cmp.Or(found, err); err != nil {
			return err
		}
	}
	return nil
}

// eachClientWrite visits, in groups, the keys that are newer than the import's last write, with their times.
func (t *target) eachClientWrite(ctx context.Context, visit func(map[key]time.Time) error) error {
	since, known, err := t.lastWrite(ctx)
	if err != nil || !known {
		return err
	}
	newer := map[key]time.Time{}
	deliver := func() error {
		defer clear(newer)
		since, known, err := t.lastWrite(ctx) // Another shard or process may have written meanwhile.
		maps.DeleteFunc(newer, func(_ key, at time.Time) bool { return !at.After(since) })
		if err != nil || !known || len(newer) == 0 {
			return err
		}
		return visit(newer)
	}
	err = t.listAll(ctx, func(db int, keys []client.KeyInfo) error {
		for _, info := range keys {
			at, err := writtenAt(info)
			if err != nil {
				return err
			}
			if at.After(since) && isUserData(db, info) {
				newer[key{db, info.RawKey()}] = at
			}
		}
		if len(newer) < maxRemembered {
			return nil
		}
		return deliver()
	})
	if err != nil {
		return err
	}
	return deliver()
}

func writtenAt(info client.KeyInfo) (time.Time, error) {
	version, err := kv.ParseVersion(strings.Trim(info.ETag, `"`))
	return version.Wall(), err
}

// lastWrite returns an upper bound for the versions that the import has written. There is none while a
// snapshot is being loaded.
func (t *target) lastWrite(ctx context.Context) (bound time.Time, known bool, err error) {
	s, err := t.state(ctx)
	if err != nil || !s.copied() {
		return bound, false, err
	}
	if until := s.number(fieldWrittenUntil); until != 0 {
		return time.UnixMilli(until).Add(kv.MaxAhead), true, nil
	}
	// Release d0a25a59 lacks that field, but each of its commits writes the state.
	err = t.list(ctx, 0, func(keys []client.KeyInfo) (err error) {
		if i := slices.IndexFunc(keys, func(k client.KeyInfo) bool { return k.Key == stateKey }); i >= 0 {
			bound, err = writtenAt(keys[i])
		}
		return err
	})
	return bound.Add(skew.TxnLag), !bound.IsZero(), err
}

// missingScript takes pairs of a database and a key, and returns the indexes of the keys that do not exist.
const missingScript = `
local missing = {}
for i = 1, #ARGV, 2 do
	redis.call('SELECT', ARGV[i])
	if redis.call('EXISTS', ARGV[i + 1]) == 0 then missing[#missing + 1] = (i - 1) / 2 end
end
return missing`

// checkNoneDeleted returns an inUseError if a shard's imported key is gone from the cluster, but not from the
// source. A deletion leaves no version, so a key that the source has created again looks the same.
func (f *Follower) checkNoneDeleted(ctx context.Context, masters []Server, shard int) error {
	m, err := openManifest(ctx, f.target, shard)
	if err != nil {
		return err
	}
	for first := 0; first < m.length; first += pageKeys {
		keys, err := m.read(ctx, first, pageKeys)
		if err != nil {
			return err
		}
		var missing []key
		err = inParts(slices.DeleteFunc(keys, m.skipped.has), func(part []key) error {
			query := call(0, "EVAL_RO", missingScript, "0")
			for _, k := range part {
				query.args = append(query.args, itoa(k.db), k.name)
			}
			var indexes []int
			err := f.target.read(ctx, query, &indexes)
			for _, i := range indexes {
				missing = append(missing, part[i])
			}
			return err
		})
		if err != nil {
			return err
		}
		if err := f.checkNotInSource(ctx, masters, missing, "is in the source, but a client may have deleted it from the cluster"); err != nil {
			return err
		}
	}
	return nil
}

// checkNotInSource returns an inUseError, which ends with finding, if the source has one of the keys.
func (f *Follower) checkNotInSource(ctx context.Context, masters []Server, keys []key, finding string) error {
	byDB := map[int][]string{}
	for _, k := range keys {
		if k.db == 0 || f.topology.Load().Layout == "" {
			byDB[k.db] = append(byDB[k.db], k.name)
		}
	}
	for _, master := range masters {
		for db, names := range byDB {
			lookup := f.source.Lookup(master.Addr)
			i, err := lookup.FirstExisting(ctx, db, names)
			lookup.Close()
			if err != nil {
				return fmt.Errorf("cannot tell whether clients have changed the copy: %w; %s", err, keepOrReplace)
			}
			if i >= 0 {
				return inUseError(key{db, names[i]}.String() + " " + finding)
			}
		}
	}
	return nil
}
