package nodetest

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

func TestLongExportKeepsTombstonesForTheNextOne(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		skip := func(d time.Duration) {
			for _, name := range c.Live() {
				c.Clock(name).Jump(d)
			}
			c.Pass(45 * time.Second)
		}
		must(t, c.Put("n1", "a", "1", ""))
		must(t, c.Put("n1", "b", "1", ""))
		began := c.Node("n1").Now().UnixMilli()
		export := node.ListRequest{Limit: 1, Retain: true, Previous: began}
		page, err := c.Node("n1").List(t.Context(), export)
		must(t, err)
		export.Cursor = page.Cursor
		setAndDelete(t, c, "deleted")
		for range 3 {
			skip(3 * time.Hour)
			_, err = c.Node("n1").List(t.Context(), export)
			must(t, err)
		}
		c.Pass(2 * time.Second)
		faults["kill all"](c, rand.New(rand.NewPCG(c.Seed(), 0)))
		skip(3 * time.Hour)
		next := node.ListRequest{Prefix: []byte("d"), Limit: 10, Since: began - (10 * time.Minute).Milliseconds(), Previous: began}
		if page, err := c.Node("n3").List(t.Context(), next); err != nil || len(page.Entries) != 1 || !page.Entries[0].Deleted {
			t.Errorf("changes since the export began: %+v, %v", page, err)
		}
		skip(2 * time.Hour)
		wantStored(t, c, "deleted", false)
		if _, err := c.Node("n3").List(t.Context(), next); !errors.Is(err, node.ErrSince) {
			t.Errorf("five hours after the export: %v", err)
		}
	})
}
