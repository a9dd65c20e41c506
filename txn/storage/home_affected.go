package storage

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/txn/format"
)

// Affected describes the transactions whose homes a partial outage has hit. It returns "" if there are none.
func (h *Homes) Affected(view OutageView) string {
	placement := singleJournal
	if h.Several {
		placement = h.Placement()
	}
	down := slices.DeleteFunc(slices.Clone(placement.Homes), view.CanStart)
	if len(down) == 0 || !view.Partial() {
		return ""
	}
	return "MULTI, scripts and other transactions can fail even on available keys, because their journal has no quorum; " +
		"this affects " + placement.describeGroups(down)
}

// describeGroups names the requests that start at some of the homes.
func (p *Placement) describeGroups(homes []claim.Journal) string {
	if len(homes) == len(p.Homes) {
		return "all keys"
	}
	var databases []string
	for db := range int(namespace.Databases) {
		if slices.Contains(homes, p.homeOf(format.Group(db))) {
			databases = append(databases, strconv.Itoa(db))
		}
	}
	text := fmt.Sprintf("about %d in %d hash tags", len(homes), len(p.Homes))
	if len(databases) > 0 {
		text += fmt.Sprintf(", and keys without a tag in %s %s",
			english.PluralWord(len(databases), "database", ""), english.WordSeries(databases, "and"))
	}
	if slices.Contains(homes, 0) {
		text += ", as well as transactions across tags or databases"
	}
	return text
}
