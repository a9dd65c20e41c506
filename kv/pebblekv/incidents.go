package pebblekv

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// The file DAMAGE records each case of damage (an incident) and the progress of its repair. It is kept outside
// the database, which may itself be damaged. It holds a line of JSON, followed by a line with its CRC-32.
//
// While an incident is open or a recount is due, FORMAT says so too. Earlier releases then refuse the store, instead of
// serving its emptied partitions and wrong counts, and the loss of DAMAGE cannot go unnoticed.

const (
	incidentsFormat = 1
	// endedIncidents is how many incidents are remembered after their repair.
	endedIncidents = 8
)

// stage is the progress of an incident's repair. Each stage is saved before the work of the next begins.
type stage string

const (
	// stageFound means that the damage is recorded, but no file has been changed yet.
	stageFound stage = "found"
	// stageKept means that the affected files have been preserved in the directory "damaged".
	stageKept stage = "kept"
	// stageEmptied means that the damaged keys have been removed, or that a new database has been created.
	stageEmptied stage = "emptied"
	// stageQuarantined means that the whole database was replaced, and the node has taken a new identity.
	stageQuarantined stage = "quarantined"
)

// incident records one damaged file and the state of its repair. Its slices are never modified.
type incident struct {
	damage.Incident
	Number int64 `json:"number"`
	Stage  stage `json:"stage"`
	// extent holds the affected parts of the database. Partitions are removed from it as they are repaired.
	extent
	// Tables lists the SSTables preserved in the directory Kept. It is empty if the whole database was moved there.
	Tables []integrity.SalvageTable `json:"tables,omitempty"`
	// Salvaged is set if entries were recovered from the directory Kept. Deleting it is then left to the operator.
	Salvaged bool `json:"salvaged,omitempty"`
	// RebuiltBy is the ID of the cluster that is rebuilding the store, for as long as Kept is retained; see retain.go.
	RebuiltBy string `json:"rebuilt_by,omitempty"`
	// Rollback is set if no file was damaged, but the store was an older copy. It is the base name of Kept.
	Rollback string `json:"rollback,omitempty"`
	// KeptBytes is the size of the retained tables.
	KeptBytes int64 `json:"kept_bytes,omitempty"`
}

func (in *incident) open() bool { return in.Repaired.IsZero() }

// awaitsEmptying reports whether the damaged keys may still be in the database.
func (in *incident) awaitsEmptying() bool {
	return in.open() && (in.Stage == stageFound || in.Stage == stageKept)
}

// history is the content of DAMAGE.
type history struct {
	Format      int                `json:"format"`
	Replication damage.Replication `json:"replication,omitempty"`
	Found       int64              `json:"found,omitempty"`
	Incidents   []incident         `json:"incidents,omitempty"`
	// Recount is set if an incident has left the counts wrong, and Reindex if it has left the expiry index incomplete.
	Recount bool `json:"recount,omitempty"`
	Reindex bool `json:"reindex,omitempty"`
}

// add appends a new incident.
func (h *history) add(in incident) {
	h.Found++
	in.Number = h.Found
	in.Found = time.Now()
	h.Incidents = append(h.Incidents, in)
}

// where returns the incidents that match, oldest first.
func (h *history) where(matches func(*incident) bool) (found []*incident) {
	for i := range h.Incidents {
		if matches(&h.Incidents[i]) {
			found = append(found, &h.Incidents[i])
		}
	}
	return found
}

// wholeIncidents returns the open incidents for which the whole database was set aside.
func (h *history) wholeIncidents() []*incident {
	return h.where(func(in *incident) bool { return in.open() && in.Whole })
}

// tableIncidents returns the open incidents whose damaged keys may still be in the database.
func (h *history) tableIncidents() []*incident {
	return h.where(func(in *incident) bool { return in.awaitsEmptying() && !in.Whole })
}

// repairing reports whether a release that ignores DAMAGE would misread the store.
func (h *history) repairing() bool { return h.Recount || len(h.where((*incident).open)) > 0 }

// emptied returns the closed partitions from which all damaged data has been removed, so that they can be refilled.
func (h *history) emptied() []int {
	var closed, pending extent
	for _, in := range h.where((*incident).open) {
		closed = closed.union(in.extent)
		if in.awaitsEmptying() {
			pending = pending.union(in.extent)
		}
	}
	return closed.without(pending.Closed).Closed
}

// trim drops the oldest repaired incidents beyond endedIncidents, except those whose files are still retained.
func (h *history) trim() {
	excess := len(h.Incidents) - len(h.where((*incident).open)) - endedIncidents
	h.Incidents = slices.DeleteFunc(h.Incidents, func(in incident) bool {
		if in.open() || in.retained() {
			return false
		}
		excess--
		return excess >= 0
	})
}

// incidentLog maintains a store's damage history, and keeps the set of closed partitions in step with it. It is
// safe for concurrent use.
type incidentLog struct {
	cfg     *config
	current atomic.Pointer[history] // an immutable snapshot, which each update replaces

	mu     sync.Mutex // guards marked, and changes of current and of the gate
	marked bool       // FORMAT says that a repair is in progress.
}

// loadIncidents reads DAMAGE, and closes the partitions that still need repair. marked tells whether FORMAT
// shows a repair in progress. intact is false if it does, but DAMAGE is missing or corrupt.
func loadIncidents(cfg *config, marked bool) (l *incidentLog, intact bool, err error) {
	l = &incidentLog{cfg: cfg, marked: marked}
	h, found, err := readHistory(cfg)
	if err != nil {
		return nil, false, err
	}
	if !found {
		h.Found = cfg.highestKept()
	}
	l.current.Store(h)
	for _, in := range h.where((*incident).open) {
		cfg.gate.Close(in.Closed, in.File)
	}
	cfg.gate.MarkEmptied(h.emptied())
	if found && marked != h.repairing() { // A crash came between the updates of DAMAGE and FORMAT.
		if err := l.update(func(*history) {}); err != nil {
			cfg.log.Warn("cannot update "+formatName+"; the next start will", "error", err)
		}
	}
	return l, found || !marked, nil
}

// readHistory returns an empty history if DAMAGE is missing or damaged.
func readHistory(cfg *config) (h *history, found bool, err error) {
	text, err := readFile(cfg.fs, cfg.path(historyName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !cfg.isFileDamage(err) {
		return nil, false, unavailable(err)
	}
	line, checksum, _ := strings.Cut(text, "\n")
	h = new(history)
	if checksum != checksumLine(line) || json.Unmarshal([]byte(line), h) != nil {
		return new(history), false, nil
	}
	if err := feature.CheckFormat(h.Format, incidentsFormat); err != nil {
		return nil, false, fmt.Errorf("%s: %w", cfg.path(historyName), err)
	}
	return h, true, nil
}

func checksumLine(line string) string {
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(line))), 16) + "\n"
}

// load returns the current history, which must not be modified.
func (l *incidentLog) load() *history { return l.current.Load() }

// changed applies change to a copy of the history, and returns the copy. The caller must hold mu.
func (l *incidentLog) changed(change func(*history)) *history {
	next := *l.load()
	next.Format = incidentsFormat
	next.Incidents = slices.Clone(next.Incidents)
	change(&next)
	next.trim()
	return &next
}

// note adds an incident and closes its partitions in memory only, so it works even if the disk fails. The next
// update saves the incident.
func (l *incidentLog) note(in incident) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cfg.gate.Close(in.Closed, in.File)
	l.current.Store(l.changed(func(h *history) { h.add(in) }))
}

// noteRecount records, in memory only, that the counts must be recomputed.
func (l *incidentLog) noteRecount() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current.Store(l.changed(func(h *history) { h.Recount = true }))
}

// update changes the history durably. After an error it is unchanged in memory.
func (l *incidentLog) update(change func(*history)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.updateLocked(change)
}

func (l *incidentLog) updateLocked(change func(*history)) error {
	if err := l.cfg.dirs.check(); err != nil {
		return unavailable(err)
	}
	next := l.changed(change)
	line, err := json.Marshal(next)
	if err != nil {
		return err
	}
	if err := l.cfg.replaceFile(historyName, string(line)+"\n"+checksumLine(string(line))); err != nil {
		return err
	}
	if marked := next.repairing(); marked != l.marked {
		if err := l.cfg.writeFormat(l.cfg.format.Load(), marked); err != nil {
			return err
		}
		l.marked = marked
	}
	l.current.Store(next)
	l.cfg.gate.MarkEmptied(next.emptied())
	return nil
}

// raiseFormat durably changes the version in FORMAT, which also shows whether a repair is in progress.
func (l *incidentLog) raiseFormat(version int32) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.cfg.dirs.check(); err != nil {
		return unavailable(err)
	}
	if err := l.cfg.writeFormat(version, l.marked); err != nil {
		return err
	}
	l.cfg.format.Store(version)
	return nil
}

// keptDir returns the directory for the files that an incident sets aside.
func (c *config) keptDir(number int64) string {
	return c.fs.PathJoin(c.path(keptName), strconv.FormatInt(number, 10))
}

func (c *config) keptDirOf(in *incident) string {
	if in.Rollback != "" {
		return c.fs.PathJoin(c.path(keptName), in.Rollback)
	}
	return c.keptDir(in.Number)
}

// highestKept returns the highest incident number among the subdirectories of "damaged", so that a new history
// does not reuse one.
func (c *config) highestKept() (highest int64) {
	names, _ := c.fs.List(c.path(keptName)) // It usually does not exist.
	for _, name := range names {
		number, _ := strconv.ParseInt(name, 10, 64)
		highest = max(highest, number)
	}
	return highest
}

// end marks an incident as repaired.
func (c *config) end(in *incident) {
	in.Repaired = time.Now()
	in.Tables = nil
	c.dispose(in)
}

// dispose deletes the files of an incident, or leaves them to the operator if they were salvaged or cannot be deleted.
func (c *config) dispose(in *incident) {
	in.RebuiltBy = ""
	if in.Salvaged {
		c.log.Warn("the files that were set aside are no longer used; delete them when you do not need them", "dir", in.Kept)
		return
	}
	if err := c.fs.RemoveAll(c.keptDirOf(in)); err != nil {
		c.log.Warn("cannot delete the files that were set aside", "dir", in.Kept, "error", err)
		return
	}
	in.Kept = ""
}
