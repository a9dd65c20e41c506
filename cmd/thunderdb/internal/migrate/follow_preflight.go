package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// preflight reports the mistakes that can be found without changing the target.
func (f *Follower) preflight(ctx context.Context) error {
	if err := f.target.discover(ctx); err != nil {
		return err
	}
	if err := f.target.checkClock(ctx); err != nil {
		return err
	}
	s, err := f.target.state(ctx)
	if err != nil {
		return fmt.Errorf("read the key %s: %w", stateKey, err)
	}
	if len(s) == 0 || f.StartOver {
		return f.checkNewImport(ctx)
	}
	sameURL := s[fieldSource] == sourceName(f.source)
	if sameURL && s[fieldComplete] != "" {
		return nil // The source is no longer needed.
	}
	// An import can wait for its own source, but a new address must prove that it has the same data.
	layout, masters, err := f.survey(ctx)
	if permanent(err) || (err != nil && !sameURL) {
		return err
	}
	sameDatabases := selectedDatabase(s[fieldSource]) == selectedDatabase(sourceName(f.source))
	sameData := sameDatabases && len(s.origins()) > 0 && s.continuedBy(layout, masters)
	if !sameURL && !sameData {
		return fmt.Errorf("the cluster has an unfinished import from %q, which this source does not continue; %s", s[fieldSource], keepOrReplace)
	}
	return f.target.checkUnused(ctx, s)
}

// selectedDatabase returns the database in the name of a source, or "" for all.
func selectedDatabase(source string) string {
	_, db, _ := strings.Cut(source, "/")
	return db
}

func (f *Follower) survey(ctx context.Context) (layout string, masters []Server, err error) {
	topology, err := f.source.Topology(ctx, Topology{})
	if err != nil {
		return "", nil, err
	}
	masters, err = f.identify(ctx, topology)
	return topology.Layout, masters, err
}

// checkNewImport refuses to repeat a finished import, unless its databases have been emptied.
func (f *Follower) checkNewImport(ctx context.Context) error {
	_, masters, err := f.survey(ctx)
	if err != nil || f.StartOver {
		return err
	}
	finished, err := f.finishedImports(ctx, masters)
	if err != nil {
		return err
	}
	for _, db := range f.target.databases {
		occupied, err := f.target.hasKeys(ctx, db)
		if err != nil {
			return err
		}
		if !occupied {
			continue
		}
		for _, record := range finished {
			if covered := selectedDatabase(record.Source); covered == "" || covered == itoa(db) {
				return fmt.Errorf("the import from %q finished at %s, and repeating it would undo the writes made since; "+
					"add --start-over to overwrite them", record.Source, record.Finished.UTC().Format(time.RFC3339))
			}
		}
		f.say("db %d of the cluster is not empty; keys that the source lacks will stay, even those of an earlier import", db)
	}
	return nil
}

// finishedImports returns the records of earlier imports from this source, under any address.
func (f *Follower) finishedImports(ctx context.Context, masters []Server) (records []client.FinishedImport, err error) {
	err = f.target.retry(ctx, 0, func(c *client.Client) (err error) {
		records, err = c.FinishedImports(ctx)
		return err
	})
	var ids []string
	for _, m := range masters {
		ids = append(ids, m.RunID, m.Head.ID, m.Previous.ID)
	}
	return slices.DeleteFunc(records, func(r client.FinishedImport) bool {
		addr, _, _ := strings.Cut(r.Source, "/")
		sharesID := slices.ContainsFunc(r.IDs, func(id string) bool { return id != "" && slices.Contains(ids, id) })
		return addr != f.source.String() && !sharesID
	}), err
}

func (t *target) hasKeys(ctx context.Context, db int) (bool, error) {
	found := errors.New("found a key")
	err := t.list(ctx, db, func(keys []client.KeyInfo) error {
		if slices.ContainsFunc(keys, func(k client.KeyInfo) bool { return isUserData(db, k) }) {
			return found
		}
		return nil
	})
	if errors.Is(err, found) {
		return true, nil
	}
	return false, err
}
