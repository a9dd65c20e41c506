package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
)

// startImport replaces lists with imports of several parts, each sent through a random node, as a restore does.
// A reader must find all elements of one import, and an acknowledged part or import must not be lost.
func (s *search) startImport() workload {
	cs := s.newClients(nil, s.plan.pace)
	var lists []*importedList
	for id, tag := range []string{s.hashTags[0], ""} {
		l := &importedList{search: s, clients: cs, key: tag + "imported", current: array()}
		lists = append(lists, l)
		cs.repeat(id, func(dice *rand.Rand, through string) {
			l.replace(dice)
			l.expect(s.do(through, "LRANGE", l.key, "0", "-1"))
		})
	}
	remains := func() {
		for _, l := range lists {
			s.checkListRemains(0, l.key, below(l.nextElement))
			l.discardUnfinished()
		}
	}
	return workload{clients: cs, verifyRemains: remains, verify: func() {
		for _, l := range lists {
			l.expect(s.mustAnswer("LRANGE", l.key, "0", "-1"))
			l.discardUnfinished()
		}
	}}
}

// importedList is a list that only one client replaces. Each import has its own range of numbers as elements.
type importedList struct {
	search  *search
	clients *clients
	key     string

	// nextElement is the first number that no import has used.
	nextElement int
	// current is the reply to LRANGE after the last acknowledged import.
	current string
	// uncertain has the replies after the imports whose commit has an unknown outcome.
	uncertain []string
	// unfinished has the IDs of the imports that may have left parts behind.
	unfinished []string
}

// importPart is one request of an import. Its elements are the numbers from first up to end.
type importPart struct {
	id         string
	number     int // counts from 1
	first, end int
	isLast     bool
}

// replace runs one import, and gives up at its first error.
func (l *importedList) replace(dice *rand.Rand) {
	first := l.nextElement
	id := fmt.Sprint("import", first)
	parts := 1 + dice.IntN(3)
	for number := 1; number <= parts; number++ {
		time.Sleep(within(dice, l.search.plan.pace))
		part := importPart{id: id, number: number, first: l.nextElement, isLast: number == parts}
		part.end = part.first + 1 + dice.IntN(8)
		l.nextElement = part.end

		err := l.send(l.clients.node(dice, ""), part)
		l.search.event("client: part %d of %d of %s into %s, up to element %d: %v", number, parts, id, l.key, part.end, err)
		if err == nil {
			continue
		}
		if errors.Is(err, kv.ErrRefused) {
			l.search.t.Errorf("part %d of %s into %s: %v", number, id, l.key, err)
		}
		l.unfinished = append(l.unfinished, id)
		if part.isLast {
			l.uncertain = append(l.uncertain, numbers(first, part.end))
		}
		return
	}
	l.current = numbers(first, l.nextElement)
}

// send stages a part, or commits the import if that is its last one.
func (l *importedList) send(through string, part importPart) error {
	if through == "" {
		return ErrGone
	}
	return l.continueImport(through, part.id, part.number-1, func(ctx context.Context, in *txn.Import) error {
		for n := part.first; n < part.end; n++ {
			if err := in.Add(ctx, collection.Element{Name: []byte(pad(fmt.Sprint(n)))}); err != nil {
				return err
			}
		}
		if part.isLast {
			return in.Commit(ctx, 0).Err
		}
		return in.Suspend(ctx, part.number)
	})
}

// continueImport calls step on a node, with the import that was suspended after a part, or a new one if that is 0.
func (l *importedList) continueImport(through, id string, after int, step func(context.Context, *txn.Import) error) error {
	layer := l.search.process(through).layer
	var failure error
	err := l.search.reach(l.search.t.Context(), through, func(ctx context.Context, _ *node.Node) {
		key := namespace.ID(0).Key([]byte(l.key))
		failure = step(ctx, layer.Import(key, collection.List, nil, id, after))
	})
	return errors.Join(err, failure)
}

// expect checks a reply to LRANGE.
func (l *importedList) expect(reply string) {
	l.search.expectOutcome("LRANGE "+l.key, reply)
	if !failed(reply) && reply != l.current && !slices.Contains(l.uncertain, reply) {
		l.search.t.Errorf("%s holds %s, want %s or one of %v", l.key, reply, l.current, l.uncertain)
	}
}

// discardUnfinished frees the staged parts, which would expire only after the search has ended.
func (l *importedList) discardUnfinished() {
	for _, id := range l.unfinished {
		err := l.continueImport(l.search.Live()[0], id, 1, func(ctx context.Context, in *txn.Import) error {
			in.Discard(ctx)
			return nil
		})
		must(l.search.t, err)
	}
}
