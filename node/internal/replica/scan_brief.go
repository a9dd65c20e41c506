package replica

import "github.com/thunderdb/thunderdb/node/peer"

// A brief scan shares a frame with others, so it must be short and small; see [peer.ScanRequest.Brief]. It fails with
// peer.ErrNotBrief as soon as it would seek in partitions, or exceed a limit. It never returns a shorter page instead.

// checkBriefSeeks returns an error if a brief scan is about to seek in each partition.
func (c *collector) checkBriefSeeks() error {
	if c.req.Brief && c.located == nil {
		return peer.ErrNotBrief
	}
	return nil
}

// checkBriefSize returns an error if a brief scan has exceeded its limits.
func (c *collector) checkBriefSize() error {
	isLong := max(c.examined, len(c.page.Entries)) > peer.BriefEntries || c.size.sent > peer.BriefBytes
	if c.req.Brief && isLong {
		return peer.ErrNotBrief
	}
	return nil
}
