package remedy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
)

// Advice is sentences that contain remedies. It is immutable, and == compares its content. The zero value is no advice.
type Advice struct {
	safe       sequence
	lastResort sequence // Its remedies can lose data.
}

// part is either text or a remedy.
type part struct {
	text   string
	remedy Remedy
}

// sequence is a linked list of parts. A slice would make Advice incomparable, and pointers would compare by identity.
type sequence struct {
	earlier any // It holds a sequence, and is nil if this one is empty.
	last    part
}

func (s sequence) isEmpty() bool { return s.earlier == nil }

func (s sequence) with(parts ...part) sequence {
	for _, p := range parts {
		if p != (part{}) {
			s = sequence{earlier: s, last: p}
		}
	}
	return s
}

func (s sequence) parts() []part {
	earlier, ok := s.earlier.(sequence)
	if !ok {
		return nil
	}
	return append(earlier.parts(), s.last)
}

// then appends sentences, with a space before them if one is needed.
func (s sequence) then(next sequence) sequence {
	if !s.isEmpty() && !next.isEmpty() {
		s = s.with(part{text: " "})
	}
	return s.with(next.parts()...)
}

// Advise returns advice in which each %v of a constant template stands for an argument. There are no other verbs.
// An argument is a Remedy, other Advice, or any value to print. A remedy is capitalized if it begins a sentence.
func Advise(template string, args ...any) Advice {
	texts := strings.Split(template, "%v")
	if invariant.Enabled && len(texts) != len(args)+1 {
		invariant.Violated("advice has an argument for each verb", "%q has %d", template, len(args))
	}
	var a Advice
	for i, text := range texts {
		a.safe = a.safe.with(part{text: text})
		if i >= len(args) {
			continue
		}
		switch arg := args[i].(type) {
		case Remedy:
			a.safe = a.safe.with(part{remedy: arg})
		case Advice:
			a.safe = a.safe.with(arg.safe.parts()...)
			a.lastResort = a.lastResort.then(arg.lastResort)
		default:
			a.safe = a.safe.with(part{text: fmt.Sprint(arg)})
		}
	}
	return a
}

// Manual returns advice that consists of one remedy in the given words, which are the same in every deployment.
func Manual(action Action, wording string, nodes ...string) Advice {
	r := on(action, nodes...)
	r.wording = wording
	return Advise("%v", r)
}

// LastResort returns advice that can lose data, and that must state the loss. It is rendered after all other
// advice, and follows the words "As a last resort, ". The arguments are those of [Advise].
func LastResort(template string, args ...any) Advice {
	a := Advise("As a last resort, "+template, args...)
	return Advice{lastResort: a.safe.then(a.lastResort)}
}

// Then returns the sentences of a, followed by those of next. The last resorts of both stay at the end.
func (a Advice) Then(next Advice) Advice {
	return Advice{safe: a.safe.then(next.safe), lastResort: a.lastResort.then(next.lastResort)}
}

// IsZero reports whether there is no advice.
func (a Advice) IsZero() bool { return a.safe.isEmpty() && a.lastResort.isEmpty() }

func (a Advice) parts() []part { return a.safe.then(a.lastResort).parts() }

// Remedies returns the remedies in the order in which they are rendered.
func (a Advice) Remedies() []Remedy {
	var remedies []Remedy
	for _, p := range a.parts() {
		if p.remedy.Action != "" {
			remedies = append(remedies, p.remedy)
		}
	}
	return remedies
}

// Has reports whether some remedy has the action and applies to all the given nodes.
func (a Advice) Has(action Action, nodes ...string) bool {
	return slices.ContainsFunc(a.Remedies(), func(r Remedy) bool {
		isOmitted := func(name string) bool { return !slices.Contains(r.Nodes(), name) }
		return r.Action == action && !slices.ContainsFunc(nodes, isOmitted)
	})
}

// String lists the remedies, for debugging.
func (a Advice) String() string {
	var remedies []string
	for _, r := range a.Remedies() {
		remedies = append(remedies, fmt.Sprint(r.Action, r.Nodes()))
	}
	return strings.Join(remedies, ", ")
}
