package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// imports loads a million records into new clusters, and reads them as soon as the nodes are idle.
func (r *release) imports(ctx context.Context) error {
	loading := releaseRow{name: "import: a million records", unit: rateUnit}
	settling := releaseRow{name: "import: from its end until idle", unit: "s"}
	reading := releaseRow{name: "import: the first reads", unit: rateUnit}
	if !r.selects(loading, settling, reading) {
		return nil
	}
	all := keys(million)
	takeTurn := func(side int, m *metered) error {
		var took time.Duration
		var ended time.Time
		used, err := m.measurePart(ctx, func() (err error) {
			if took, err = importFile(ctx, m.cluster, all); err != nil {
				return err
			}
			ended = time.Now()
			return m.awaitIdle(ctx)
		})
		if err != nil {
			return err
		}
		loading.add(side, newTurn(million/1000/took.Seconds(), used, million))
		settling.add(side, turn{result: time.Since(ended).Seconds()})
		t, err := r.requestTurn(ctx, m, slices.Repeat([][]string{all}, m.nodes), workloads[reads])
		reading.add(side, t)
		return err
	}
	for round := range max(1, r.rounds/2) {
		err := r.withSides(ctx, onDisk, nil, func(sides []*metered) error {
			for _, i := range turnOrder(round, len(sides)) {
				if err := takeTurn(i, sides[i]); err != nil {
					return fmt.Errorf("%s: %w", sides[i].name, err)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	r.print(loading, settling, reading)
	return nil
}
