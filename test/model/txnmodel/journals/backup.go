package journals

import (
	"math/bits"
	"slices"
)

// backup is one attempt, with the snapshot that journal 0 keeps for it.
type backup struct {
	begun, open bool
	unpaused    uint8 // the set of journals that it has yet to pause
	headRead    bool  // of the first of them
	flushing    uint8 // the executor that writes its keys back; never executor 0
	unread      Objects
	saved       Objects
	values      values // read or saved
}

func (m *model) backsUp() bool {
	return slices.ContainsFunc(m.Ops, func(op Op) bool { return op.Kind == Backup })
}

func (s *state) register(x *executor) {
	s.started |= 1 << x.journal
	x.paused = s.pause
}

// stepBackup reports whether the backup's next step is to read the tree through a batch of journal 0.
func (m *model) stepBackup(s *state, r int) (readsTree bool) {
	if s.pause && s.expiries < m.Expiries {
		n := *s
		n.pause = false
		n.expiries++
		m.emit(&n, "pause %d of backup %d expires", int(n.expiries), r)
	}
	n := *s
	switch b := &n.backup; {
	case !b.begun:
		n.requests[r].send(0)
		n.requests[r].moves = m.Moves
		b.begun = true
		n.pause = true
		if m.Weakness != NoPause {
			b.unpaused = s.started &^ 1
		}
		m.emit(&n, "backup %d adds its pause and must pause journals %03b", r, int(b.unpaused))
	case b.unpaused != 0:
		m.pause(s, uint8(bits.TrailingZeros8(b.unpaused)))
	case !b.open:
		b.open = true
		b.unread = m.Ops[r].Reads
		for k, c := range s.executors[0].keys {
			if c.dirty {
				b.save(k, c.value)
			}
		}
		if s.executors[0].phase == idle {
			m.emit(&n, "backup %d opens its snapshot at journal %d", r, 0)
		}
	case b.unread == Tree:
		return true
	case b.unread != 0:
		k := bits.TrailingZeros8(uint8(b.unread))
		b.read(k, s.keys[k].value)
		m.emit(&n, "backup %d reads key %d", r, k)
	case s.pause || m.Weakness == NoFinalCheck:
		_, result, _ := m.Ops[r].apply(r, b.values)
		m.complete(&n, r, result)
		n.backup = backup{}
		n.pause = false
		m.emit(&n, "backup %d succeeds after %d expiries", r, int(s.expiries))
	default:
		n.backup = backup{}
		m.emit(&n, "backup %d starts again after %d expiries", r, int(s.expiries))
	}
	return false
}

// pause takes the next step towards pausing journal j.
func (m *model) pause(s *state, j uint8) {
	n := *s
	b := &n.backup
	if !b.headRead {
		b.headRead = !s.heads[j].resigned
		if !b.headRead {
			b.unpaused &^= 1 << j
		}
		m.emit(&n, "the backup reads epoch %d in the head of journal %d", int(s.heads[j].epoch), int(j))
		return
	}
	if b.flushing != 0 {
		m.flush(n, j)
		return
	}
	for i := range s.executors {
		if x := &s.executors[i]; x.phase == idle && x.journal == j && (m.Weakness == PauseWithoutEpoch || !m.deposed(s, i)) {
			n := *s
			n.executors[i].paused = true
			n.backup.flushing = uint8(i)
			m.emit(&n, "executor %d pauses journal %d", i, int(j))
		}
	}
}

// flush writes back one key of a paused executor, which keeps its claim, or confirms the pause.
func (m *model) flush(s state, j uint8) {
	b := &s.backup
	i := int(b.flushing)
	x := &s.executors[i]
	for k := range x.keys {
		c := &x.keys[k]
		if !c.dirty || m.Weakness == PauseWithDirtyKeys {
			continue
		}
		if c.leaving {
			if m.Weakness == PauseDuringRelease {
				continue
			}
			return
		}
		c.dirty = false
		s.apply(write{key: uint8(k), from: c.entry, next: c.claim}, m.Weakness)
		m.emit(&s, "executor %d writes back key %d", i, k)
		return
	}
	b.flushing = 0
	b.headRead = false
	if x.phase != stopped {
		b.unpaused &^= 1 << j
	}
	m.emit(&s, "the backup stops waiting for executor %d of journal %d", i, int(j))
}

// resume reads the register between batches.
func (m *model) resume(s *state, i int) {
	if x := &s.executors[i]; !x.paused || (s.pause && !x.sawNoPause) {
		return
	}
	n := *s
	x := &n.executors[i]
	x.sawNoPause = !x.sawNoPause && m.Weakness == ResumeOnOldRead
	x.paused = x.sawNoPause
	m.emit(&n, "executor %d of journal %d finds no pause", i, int(x.journal))
}

// saveForBackup saves the objects that a commit of journal 0 is about to change.
func (s *state) saveForBackup(x *executor, written Objects) {
	before := values{x.keys[0].value, x.keys[1].value, s.page.value}
	if x.page.valid {
		before[tree] = x.page.value
	}
	for o, v := range before {
		if x.journal == 0 && written.has(o) {
			s.backup.save(o, v)
		}
	}
}

func (b *backup) save(o int, value uint8) {
	if (b.unread &^ b.saved).has(o) {
		b.values[o] = value
		b.saved |= 1 << o
	}
}

// read prefers the saved value.
func (b *backup) read(o int, value uint8) {
	b.save(o, value)
	b.unread &^= 1 << o
}
