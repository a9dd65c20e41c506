package backup

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEachFileIsDueOncePerPeriod(t *testing.T) {
	t.Parallel()
	files := make([]File, 2400)
	for i := range files {
		files[i].SHA256 = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i)))
	}
	random := rand.New(rand.NewPCG(1, 2))
	reads := make([]int, len(files))
	now := time.Date(2026, 1, 1, 7, 0, 0, 0, time.UTC)
	for left := scrubPeriod; left > 0; {
		step := min(left, time.Duration(random.Int64N(int64(time.Hour))))
		due := dueBetween(now, now.Add(step))
		count := 0
		for i := range files {
			if due(&files[i]) {
				reads[i]++
				count++
			}
		}
		if count > len(files)/16 {
			t.Errorf("%d files are due within %v", count, step)
		}
		now = now.Add(step)
		left -= step
	}
	if slices.Min(reads) != 1 || slices.Max(reads) != 1 {
		t.Errorf("files were read %d to %d times", slices.Min(reads), slices.Max(reads))
	}
}

// backdate makes a full backup look as if it had been taken earlier.
func backdate(t *testing.T, at dir, b *Backup, by time.Duration) {
	t.Helper()
	b.Began = b.Began.Add(-by)
	b.Ended = b.Began
	name := nameOf(b.Began)
	must(t, os.Rename(at.path(b.Name), at.path(name)))
	b.Name = name
	must(t, b.writeManifest(t.Context()))
}

func TestLargeChainIsCheckedInRotation(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		damage     func([]byte) []byte
		due, found bool
	}{
		"truncated":            {damage: func(b []byte) []byte { return b[1:] }, found: true},
		"flipped, due":         {damage: flipBit, due: true, found: true},
		"flipped, not yet due": {damage: flipBit},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFlaky(t)
			f.saver.smallChain = 0
			f.saver.fileSize = 1
			f.saver.checkpointFiles = flakyKeys
			first := f.mustSave()
			backdate(t, f.at.dir, first, 3*time.Hour)
			must(t, f.saver.saveReceipt(t.Context(), first, ticketOf(t, f.saver, first)))
			due := dueBetween(first.Began, time.Now())
			dueSoon := dueBetween(first.Began, time.Now().Add(time.Hour))
			i := slices.IndexFunc(first.Files, func(f File) bool { return due(&f) == c.due && dueSoon(&f) == c.due })
			rewrite(t, first, first.Files[i].Name, c.damage)
			f.saver.fileSize = fileSize
			f.at.reads.Store(0)
			next := f.mustSave()
			if found := next.After == "" && strings.Contains(next.Fallback, first.Files[i].Name); found != c.found {
				t.Errorf("the next backup follows %q: %s", next.After, next.Fallback)
			}
			if reads := f.at.reads.Load(); reads > flakyKeys/3 {
				t.Errorf("it read %d of %d files", reads, flakyKeys)
			}
			f.wantFolders(2)
		})
	}
}

func TestPruneVerifiesWhatReplacesTheOldBackups(t *testing.T) {
	t.Parallel()
	whole := &Backup{Manifest: Manifest{Files: []File{{Bytes: smallChain + 1}}}}
	head := &Backup{after: whole}
	for name, c := range map[string]struct{ old, want []*Backup }{
		"another chain": {[]*Backup{{}, {after: whole}}, []*Backup{head, whole}},
		"a branch":      {[]*Backup{{after: whole}}, []*Backup{head}},
		"unfinished":    {[]*Backup{{Fault: faultUnfinished}}, nil},
	} {
		if got := replacing(head, c.old); !slices.Equal(got, c.want) {
			t.Errorf("%s: %d links are verified, want %d", name, len(got), len(c.want))
		}
	}
}
