package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// A database that may have lost recent writes or metadata is never opened again. With Options.SetAside, it is
// moved into the directory "damaged", and a new database replaces it. Any readable metadata is copied over, so
// that the node can find its cluster. The entries are not copied, because other replicas usually have them.

// afterLoss handles data loss found by Open. It replaces the database if Options.SetAside is set, and otherwise
// returns the error with advice.
func (s *Store) afterLoss(loss *damage.LossError) (*engine, error) {
	loss.Replication = s.incidents.load().Replication
	if !s.cfg.setAside {
		return nil, fmt.Errorf("%w: %s", loss, damageAdvice)
	}
	err := s.incidents.update(func(h *history) {
		h.add(incident{Incident: damage.Incident{File: loss.File, Cause: loss.Cause, Whole: true}, Stage: stageFound})
	})
	if err != nil {
		return nil, err
	}
	s.cfg.log.Error("a file of the store is damaged, and acknowledged writes may be missing: setting all files aside",
		"path", loss.File, "error", loss.Cause, "dir", s.cfg.keptDir(s.incidents.load().Found))
	return s.replaceDatabase()
}

// interruptedReplacement reports whether an earlier process has not finished replaceDatabase.
func (h *history) interruptedReplacement() bool {
	return len(h.where(func(in *incident) bool { return in.Whole && in.awaitsEmptying() })) > 0
}

// replaceDatabase sets the database aside for the newest incident, and opens a new one. It can be repeated after a crash.
func (s *Store) replaceDatabase() (*engine, error) {
	whole := s.incidents.load().wholeIncidents()
	in := whole[len(whole)-1]
	if err := s.cfg.moveDatabase(in.Number); err != nil {
		return nil, fmt.Errorf("set the database aside: %w", err)
	}
	meta, err := s.cfg.salvageMeta(in)
	if err != nil {
		return nil, err
	}
	e, err := s.createEngine()
	if err != nil {
		return nil, err
	}
	e.metaMu.Lock()
	e.meta = meta
	err = e.writeAllMeta(meta)
	e.metaMu.Unlock()
	if err == nil {
		err = s.incidents.update(func(h *history) {
			for _, in := range h.where((*incident).awaitsEmptying) { // The new database has no damaged table either.
				in.Stage = stageEmptied
				in.Kept = s.cfg.keptDir(in.Number)
				if !in.Whole && len(in.Closed) == 0 {
					s.cfg.end(in)
				}
			}
		})
	}
	if err != nil {
		return nil, errors.Join(err, e.close())
	}
	return e, nil
}

// moveDatabase moves the database into the directory of an incident. If an interrupted attempt has already done
// so, it instead deletes the replacement that this attempt created.
func (c *config) moveDatabase(number int64) error {
	dir := c.keptDir(number)
	if err := c.makeKeptDir(dir); err != nil {
		return err
	}
	from := c.path(databaseName)
	to := c.fs.PathJoin(dir, databaseName)
	_, err := c.fs.Stat(to)
	switch {
	case err == nil:
		err = c.fs.RemoveAll(from)
	case errors.Is(err, fs.ErrNotExist):
		if err = c.fs.MkdirAll(from, 0o700); err == nil { // The database directory itself may be missing.
			err = c.fs.Rename(from, to)
		}
	}
	if err != nil {
		return unavailable(err)
	}
	return errors.Join(c.syncDir(dir), c.syncDir(c.dir))
}

// setAsideFiles returns the files of a database that was set aside. There are none if somebody has deleted them.
func (c *config) setAsideFiles(in *incident) (integrity.SalvageFiles, error) {
	files, err := integrity.FindSalvageFiles(c.fs, c.fs.PathJoin(c.keptDir(in.Number), databaseName), readerOptions())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return files, unavailable(err)
	}
	return files, nil
}

// salvageMeta returns the newest metadata that can be read from a database that was set aside.
func (c *config) salvageMeta(in *incident) (map[string][]byte, error) {
	files, err := c.setAsideFiles(in)
	if err != nil {
		return nil, err
	}
	meta := map[string][]byte{}
	err = files.Read(context.Background(), []pebble.KeyRange{metaKeys}, func(key []byte, values [][]byte) error {
		meta[string(key[1:])] = values[0]
		return nil
	})
	if err != nil {
		return nil, unavailable(err)
	}
	return meta, nil
}
