package migrate

import (
	"bufio"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/internal/vocab/importstate"
)

// Digests are divided among temporary files, of which one at a time is compared in memory.
const (
	bucketKeys = 100_000
	minBuckets = 16
	maxBuckets = 900
)

// The passes of a comparison. The last one runs only during a live import.
const (
	sourcePass = iota
	targetPass
	secondSourcePass
	passes
)

// Comparison counts the keys of both sides.
type Comparison struct {
	Equal, Different int64
	// Changing keys were not compared, because the source wrote to them during a live import's comparison.
	Changing int64
}

// observation is the digest of a key in one pass.
type observation struct {
	Pass, DB int
	Key      string
	Digest   digest
}

type bucket struct {
	file    *tempFile
	out     *bufio.Writer
	encoder *gob.Encoder
}

type verifier struct {
	source  *Redis
	client  *client.Client
	report  func(line string)
	live    bool // An import from this source is in progress.
	stalled bool // That import makes no progress, so it explains no difference.
	began   int64
	seed    maphash.Seed
	buckets []bucket
}

// Verify compares the keys, values and TTLs of a source with those of a cluster, and changes neither.
// It calls report for each key that differs, and with remarks about a live import.
func Verify(ctx context.Context, source *Redis, c *client.Client, report func(line string)) (Comparison, error) {
	inventory, err := source.Inventory(ctx)
	if err != nil {
		return Comparison{}, err
	}
	s, err := readState(ctx, c)
	if err != nil {
		return Comparison{}, err
	}
	held := importstate.HoldsTTLs(s)
	if held {
		report("a live import is holding TTLs; if it is no longer running, start it again, or run " + importstate.FinishCommand)
	}
	v := verifier{
		source: source, client: c, report: report, began: time.Now().UnixMilli(), seed: maphash.MakeSeed(),
		live: held && s.resumable() && s[fieldSource] == sourceName(source),
	}
	for range min(minBuckets+inventory.Keys/bucketKeys, maxBuckets) {
		file, err := newTempFile()
		if err != nil {
			return Comparison{}, err
		}
		defer file.close()
		out := bufio.NewWriter(file)
		v.buckets = append(v.buckets, bucket{file, out, gob.NewEncoder(out)})
	}
	if err := v.observeAll(ctx, inventory); err != nil {
		return Comparison{}, err
	}
	var totals Comparison
	now := time.Now().UnixMilli()
	for _, b := range v.buckets {
		if err := cmp.Or(v.compare(b, now, &totals), ctx.Err()); err != nil {
			return totals, err
		}
	}
	return totals, nil
}

func (v *verifier) observeAll(ctx context.Context, inventory *Inventory) error {
	if err := v.readSource(ctx, inventory, sourcePass); err != nil {
		return err
	}
	if !v.live {
		return v.readTarget(ctx)
	}
	if err := v.awaitImport(ctx); err != nil {
		return err
	}
	if err := v.readTarget(ctx); err != nil {
		return err
	}
	return v.readSource(ctx, inventory, secondSourcePass)
}

// awaitImport waits until the live import has applied what the source has written so far, or has stalled.
func (v *verifier) awaitImport(ctx context.Context) error {
	topology, err := v.source.Topology(ctx, Topology{})
	if err != nil {
		return err
	}
	ends, err := heads(ctx, v.source, topology)
	if err != nil {
		return err
	}
	var token string
	active := time.Now()
	for shard := 0; shard < len(ends); {
		s, err := readState(ctx, v.client)
		switch {
		case err != nil || !s.resumable():
			return err
		case s.checkpoint(shard).reached(ends[shard]):
			shard++
		case s[fieldToken] != token:
			token = s[fieldToken]
			active = time.Now()
		case time.Since(active) > timelimit.Of(sourcePatience):
			v.stalled = true
			v.report("the import with --follow makes no progress; check that it is running")
			return nil
		default:
			sleep.For(ctx, quietTime)
		}
	}
	return nil
}

func (v *verifier) observe(pass int, k key, d digest) error {
	if k.isBackupLease(d.Expires != 0) { // The source may be a ThunderDB cluster too.
		return nil
	}
	b := v.buckets[maphash.String(v.seed, k.name)%uint64(len(v.buckets))]
	return b.encoder.Encode(observation{pass, k.db, k.name, d})
}

// comparableExpiry maps the times that an import does not keep apart to the same time.
func comparableExpiry(at int64) int64 {
	if at == 0 {
		return 0
	}
	return validate.ExpiryTime(holdBefore(at, 0)).UnixMilli()
}

func (v *verifier) readSource(ctx context.Context, inventory *Inventory, pass int) error {
	return inventory.Each(ctx, func(item *rdb.Item) error {
		d := digest{Type: item.Value.Type, Expires: comparableExpiry(item.Expires)}
		hasExpired := d.Expires != 0 && d.Expires <= v.began
		if item.Kind != rdb.Key || hasExpired {
			return nil
		}
		err := item.Value.Read(func(e collection.Element) error {
			e.Expires = comparableExpiry(e.Expires)
			d.add(e, v.began)
			return nil
		})
		if err != nil {
			d = digest{Type: collection.Unknown, Elements: 1}
		}
		if _, rejected := errors.AsType[rdb.Rejection](err); rejected {
			err = nil
		}
		return cmp.Or(v.observe(pass, key{item.DB, string(item.Key)}, d), err)
	})
}

func (v *verifier) targetExpiry(at int64) int64 {
	if v.live {
		at = released(at)
	}
	return comparableExpiry(at)
}

func (v *verifier) readTarget(ctx context.Context) error {
	var d digest
	for record, err := range v.client.Export(ctx, "") {
		if err != nil {
			return err
		}
		k := key{record.DB, record.RawKey()}
		if k.reserved() || !v.source.Includes(k.db) {
			continue
		}
		if err := v.addRecord(&d, &record); err != nil {
			return fmt.Errorf("read %v: %w", k, err)
		}
		if record.More {
			continue
		}
		if err := v.observe(targetPass, k, d); err != nil {
			return err
		}
		d = digest{}
	}
	return nil
}

func (v *verifier) addRecord(d *digest, record *client.Record) error {
	if record.Expires != nil {
		d.Expires = v.targetExpiry(record.Expires.UnixMilli())
	}
	if record.Type == "" {
		d.Type = collection.String
		d.add(collection.Element{Name: record.RawValue()}, v.began)
		return nil
	}
	t, known := collection.ParseType(record.Type)
	if !known {
		return fmt.Errorf("this version of thunderdb does not know the type %.64q", record.Type)
	}
	d.Type = t
	return jsonvalue.ParseElements(t, record.Elements, func(e collection.Element) error {
		e.Expires = v.targetExpiry(e.Expires)
		d.add(e, v.began)
		return nil
	})
}

func (v *verifier) compare(b bucket, now int64, totals *Comparison) error {
	keys, err := b.load()
	if err != nil {
		return err
	}
	for k, seen := range keys {
		switch reason := difference(seen[sourcePass], seen[targetPass], now); {
		case reason == "":
			if seen[sourcePass].exists(now) {
				totals.Equal++
			}
		case v.live && !v.stalled && difference(seen[sourcePass], seen[secondSourcePass], now) != "":
			totals.Changing++
		default:
			totals.Different++
			v.report(k.String() + ": " + reason)
		}
	}
	return nil
}

func (b bucket) load() (map[key][passes]digest, error) {
	if err := b.out.Flush(); err != nil {
		return nil, err
	}
	keys := map[key][passes]digest{}
	decoder := gob.NewDecoder(b.file.reader())
	for {
		var o observation
		err := decoder.Decode(&o)
		if errors.Is(err, io.EOF) {
			return keys, nil
		}
		if err != nil {
			return nil, diskError{err}
		}
		seen := keys[key{o.DB, o.Key}]
		seen[o.Pass] = o.Digest
		keys[key{o.DB, o.Key}] = seen
	}
}
