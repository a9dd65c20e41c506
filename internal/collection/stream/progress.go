package stream

// Progress tracks how far groups have read, from a snapshot of a stream's counters. A group's position
// among all entries ever added can be counted only while no entry ahead of it has been deleted.
type Progress struct {
	Meta
	Length  int64
	FirstID ID // zero if there are no entries
}

// Progress returns the current counters.
func (s *Stream) Progress() Progress {
	entries := s.AllEntries()
	p := Progress{Meta: s.Meta, Length: int64(entries.Len())}
	if p.Length > 0 {
		p.FirstID = entries.At(0).ID
	}
	return p
}

// Advance moves a group past the next entry, which has the given ID.
func (p *Progress) Advance(g *Group, id ID) {
	if id != p.LastID && p.counts(g) {
		g.LastID = id
		g.EntriesRead = Increment(g.EntriesRead)
	} else {
		p.Seek(g, id)
	}
}

// Seek moves a group to any ID.
func (p *Progress) Seek(g *Group, id ID) {
	g.LastID = id
	g.EntriesRead = p.position(id)
}

// counts reports whether exactly the entries after a group's EntriesRead are still to be delivered. Trimming
// or deleting an unread entry ends that.
func (p *Progress) counts(g *Group) bool {
	unread := p.EntriesAdded - g.EntriesRead
	return g.EntriesRead != Unknown && 0 <= unread && unread < p.Length && !g.LastID.Less(p.FirstID) && !p.gapFrom(g.LastID)
}

// Lag returns how many entries a group has yet to read, if that is known.
func (p *Progress) Lag(g Group) (lag int64, known bool) {
	if p.Length == 0 {
		return 0, true
	}
	read := g.EntriesRead
	if g.LastID == p.LastID || !p.counts(&g) {
		read = p.position(g.LastID)
	}
	return p.EntriesAdded - read, read != Unknown
}

// gapFrom reports whether an entry at or after id was deleted from the middle or end of the stream.
func (p *Progress) gapFrom(id ID) bool {
	return p.Length > 0 && !p.MaxDeletedID.Less(p.FirstID) && !p.MaxDeletedID.Less(id)
}

// position returns how many entries were ever added up to id, or Unknown.
func (p *Progress) position(id ID) int64 {
	switch removed := p.EntriesAdded - p.Length; {
	case p.EntriesAdded == 0:
		return 0
	case p.LastID.Less(id):
		return Unknown
	case p.Length == 0, id == p.LastID:
		return p.EntriesAdded
	case p.gapFrom(p.FirstID), p.FirstID.Less(id):
		return Unknown
	case id == p.FirstID:
		return removed + 1
	default:
		return removed
	}
}
