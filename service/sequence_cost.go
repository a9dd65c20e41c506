package service

import (
	"bytes"
	"slices"

	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// This file decides whether a pipeline takes the route Sequence.

// What the parts of a pipeline cost on their own routes, in rounds of plain commands. The weights lean toward
// the keys' coordinators, because only those scale with the cluster.
const (
	sequenceRounds    = 32 // from which a sequence is worthwhile, even if no writes must keep their order across keys
	transactionRounds = sequenceRounds / 2
	updateRounds      = 4 // of a script or MULTI at a key's coordinator, and of writes on the route AllKeys
	// partsPerRound is how many parts are about as expensive in a sequence as a round.
	partsPerRound = 4
)

// worthSequence reports whether the parts of a pipeline should run as a sequence.
func (s *Session) worthSequence(parts []Part) bool {
	cost := s.separateCost(parts)
	// The turns of a single batch become a transaction without a sequence. On a single node, a sequence would save no round
	// trip and little CPU time, but would delay other transactions.
	manyTurns := cost.batches > 1 && s.worthTransaction(cost.turns, true) && !s.Transactions.SingleMember()
	saves := manyTurns || cost.rounds >= sequenceRounds
	if !saves || cost.rounds < len(parts)/partsPerRound || s.Transactions.Enabled() != nil {
		return false
	}
	// Only a pipeline that mostly reads, or that needs no order, leaves a busy executor alone.
	mostlyTurns := manyTurns && cost.turns*partsPerRound >= len(parts)
	return mostlyTurns || 2*cost.required >= len(parts) || s.Transactions.Spare(s.ctx, groupOf(parts))
}

// isShortSequence reports whether parts are a sequence only because of their turns. Their keys must then be as available
// afterward as those of plain commands.
func (s *Session) isShortSequence(parts []Part) bool {
	return s.separateCost(parts).rounds < sequenceRounds
}

// pipelineCost is an estimate for running the parts of a pipeline separately.
type pipelineCost struct {
	rounds int
	// batches counts the groups of parts that must finish before the next one starts.
	batches int
	// turns counts the plain writes that must keep their order across keys. Adjacent commands on one key share a turn.
	turns int
	// required counts the parts that the executor should run even if it is busy: those writes, and transactions.
	required int

	batch plainBatch
	// inWriteTurn is set if the last command shares a turn with a write.
	inWriteTurn bool
}

func (s *Session) separateCost(parts []Part) (cost pipelineCost) {
	order := s.Order
	immediate := s.Transactions.Immediate()
	if immediate {
		order = WithinKey // Its turns take no rounds.
	}
	for i := range parts {
		p := &parts[i]
		first := &p.Calls[0]
		switch {
		case s.isTransaction(p):
			cost.addAlone(transactionRounds)
			cost.required++
		case len(p.Calls) > 1, first.Script != nil:
			cost.addAlone(updateRounds)
		default:
			cost.addPlain(first, s.needsAllKeys(first.Data, first.Args), order)
		}
		if p.Followed {
			cost.addFollowers(p, immediate)
		}
	}
	return cost
}

// isTransaction reports whether a part would take the route Executor by itself.
func (s *Session) isTransaction(p *Part) bool {
	first := &p.Calls[0]
	switch {
	case p.Publishes:
		return true
	case len(p.Calls) > 1:
		return s.onlyKey(p.Calls) == nil
	case first.Data != nil:
		return first.Data.Transactional(first.Args)
	}
	return first.declaresSeveral()
}

func (cost *pipelineCost) addAlone(rounds int) {
	cost.batch = plainBatch{}
	cost.batches++
	cost.rounds += rounds
}

// addFollowers adds the commands without keys after a part. If turns are immediate, a sequence gains nothing by spanning
// them, so the count starts again.
func (cost *pipelineCost) addFollowers(p *Part, immediate bool) {
	cost.batch = plainBatch{}
	if !immediate {
		cost.rounds += min(1, len(p.Messages))
	} else if cost.rounds < sequenceRounds {
		cost.rounds = 0
	}
}

func (cost *pipelineCost) addPlain(c *Call, atomic bool, order Order) {
	sharesTurn := cost.batch.last != nil && !atomic && sameKey(cost.batch.last, c)
	if !cost.batch.admits(c, atomic) {
		cost.batch = plainBatch{atomic: atomic}
		cost.batches++
	}
	added := cost.batch.add(c, order == AcrossKeys && !sharesTurn)
	cost.rounds += added
	cost.inWriteTurn = cost.inWriteTurn && sharesTurn
	if c.Data.Access == command.Read {
		return
	}
	startsTransaction := atomic && added > 0
	if order == AcrossKeys || startsTransaction {
		cost.required++
	}
	if order == AcrossKeys && !cost.inWriteTurn {
		cost.turns++
		cost.inWriteTurn = true
	}
}

// plainBatch is consecutive calls of one plain command, or consecutive reads. The zero value has none.
type plainBatch struct {
	last   *Call
	atomic bool
	rounds int
}

func (b *plainBatch) admits(c *Call, atomic bool) bool {
	if b.last == nil || atomic != b.atomic {
		return false
	}
	bothRead := c.Data.Access == command.Read && b.last.Data.Access == command.Read
	return bothRead || c.Data == b.last.Data
}

// add adds a call, which may have to wait for the one before. It returns how many more rounds that takes.
func (b *plainBatch) add(c *Call, waits bool) (rounds int) {
	const validatedRounds = 2
	reads := c.Data.Access == command.Read
	limit := updateRounds
	if reads {
		limit = validatedRounds
	}
	switch {
	case b.last == nil && b.atomic && !reads:
		rounds = updateRounds
	case b.last == nil:
		rounds = 1
	case waits && !b.atomic && b.rounds < limit:
		rounds = 1
	}
	b.last = c
	b.rounds += rounds
	return rounds
}

func sameKey(a, b *Call) bool {
	aKey, _ := a.Data.OnlyKey(a.Args)
	bKey, _ := b.Data.OnlyKey(b.Args)
	return a.DB == b.DB && bytes.Equal(aKey, bKey)
}

// groupOf returns the group of the keys that a pipeline's commands name.
func groupOf(parts []Part) txn.Group {
	var groups txn.Groups
	for i := range parts {
		for _, c := range parts[i].Calls {
			if c.Data == nil {
				continue
			}
			for key := range c.Data.Keys.Of(c.Args) {
				groups.Add(txn.GroupOf(c.DB, key))
			}
		}
	}
	return groups.Common()
}

func (c *Call) declaresSeveral() bool {
	if c.Script == nil {
		return false
	}
	keys, _, _ := command.SplitScriptArgs(c.Args[2:])
	return severalKeys(keys)
}

func severalKeys(keys [][]byte) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool { return !bytes.Equal(key, keys[0]) })
}
