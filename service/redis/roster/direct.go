package roster

import "context"

// Find returns another member whose count is not 0, and that count. The count is 0 if there is none.
func (r *Roster) Find(ctx context.Context, q Query) (member string, count int, err error) {
	members := r.members()
	answers, err := r.ask(ctx, r.counting, members, &q)
	for i, a := range answers {
		if len(a.Counts) > 0 && a.Counts[0] != 0 {
			return members[i], a.Counts[0], nil
		}
	}
	return "", 0, err
}

// CountAt returns the count of one other member, and whether it has answered.
func (r *Roster) CountAt(ctx context.Context, member string, q Query) (count int, answered bool) {
	if r.peers == nil {
		return 0, false
	}
	answers, err := r.ask(ctx, r.direct, []string{member}, &q)
	if err != nil || len(answers[0].Counts) == 0 {
		return 0, false
	}
	return answers[0].Counts[0], true
}
