package redisapi

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// maxUnbatched is the size up to which a waiting batch becomes part of a shortcut, instead of running before it.
const maxUnbatched = 16

// shortcutOf returns the pipeline that would take the route service.Shortcut, which has no jobs if there is none. It
// starts with the commands of the batch if possible.
func (c *conn) shortcutOf(p *pipeline) pipeline {
	// Only plain writes invalidate the caches of this node's clients before their reply, and obey NOLOOP.
	if !c.session.TakesShortcuts() || c.s.tracker.InUse() {
		return pipeline{}
	}
	batched := c.batch.calls
	if len(batched) > maxUnbatched || slices.ContainsFunc(batched, func(b call) bool { return b.err != nil || b.row.data == nil }) {
		return *p
	}
	var whole pipeline
	for i := range batched {
		b := &batched[i]
		whole.requests = append(whole.requests, request{row: b.row, args: b.args})
		whole.jobs = append(whole.jobs, []service.Call{{Data: b.row.data, DB: c.session.DB, Args: b.args}})
		whole.lengths = append(whole.lengths, 1)
	}
	whole.requests = append(whole.requests, p.requests...)
	whole.jobs = append(whole.jobs, p.jobs...)
	whole.lengths = append(whole.lengths, p.lengths...)
	return whole
}

// takeShortcut replaces a pipeline with the result of shortcutOf, and runs and answers its first jobs.
func (c *conn) takeShortcut(p *pipeline, shortcut pipeline) {
	if includesBatch := len(shortcut.jobs) > len(p.jobs); includesBatch {
		c.batch.reset()
	}
	c.barrier()
	*p = shortcut
	c.runSequence(p, func(jobs [][]service.Call) ([][]resp.Value, error) {
		replies, lookups, err := c.session.RunShortcut(jobs)
		c.s.stats.hits.Add(int64(lookups.Hits))
		c.s.stats.misses.Add(int64(lookups.Misses))
		return replies, err
	})
}
