package retention

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestHeldFrom(t *testing.T) {
	t.Parallel()
	const minute = time.Minute
	longExport := []Extension{{From: ago(3 * time.Hour), Renewed: ago(minute)}}
	for name, test := range map[string]struct {
		cluster State
		restore int64
		want    int64
	}{
		"no hold":              {want: now},
		"a running restore":    {restore: ago(Defaults().RestoreHold) + 1, want: 0},
		"a finished restore":   {restore: ago(Defaults().RestoreHold), want: now},
		"a pin":                {cluster: State{Pin: ago(minute)}, want: ago(minute)},
		"an export":            {cluster: State{Export: ago(minute)}, want: ago(maxGrace)},
		"an export with a pin": {cluster: State{Export: ago(minute), Pin: ago(minute)}, want: ago(maxGrace)},
		"an old export":        {cluster: State{Export: ago(maxGrace)}, want: now},

		"a threshold at the export's margin": {cluster: State{Export: ago(minute), Threshold: ago(minute + Defaults().ExportMargin)}, want: ago(maxGrace)},
		"a threshold within that margin":     {cluster: State{Export: ago(minute), Threshold: ago(minute+Defaults().ExportMargin) + 1}, want: now},

		"a watch an hour ago":        {cluster: State{Watch: ago(time.Hour + watchPrecision)}, want: ago(Defaults().Watch)},
		"an older watch":             {cluster: State{Watch: ago(Defaults().Watch)}, want: now},
		"a watch and an export":      {cluster: State{Watch: now, Export: ago(minute)}, want: ago(max(maxGrace, Defaults().Watch))},
		"a threshold past the watch": {cluster: State{Watch: ago(minute), Threshold: ago(minute)}, want: now},

		"a long export":                    {cluster: State{Extensions: longExport}, want: ago(3*time.Hour + maxGrace/16)},
		"a threshold past the long export": {cluster: State{Extensions: longExport, Threshold: ago(3 * time.Hour)}, want: now},
		"a lapsed long export": {
			cluster: State{Extensions: []Extension{{From: ago(3 * time.Hour), Renewed: ago(maxGrace) - 1}}}, want: now,
		},
	} {
		n := newNode(t)
		n.holds.restore.Store(test.restore)
		n.holds.export.note(test.cluster.Export, now)
		n.holds.watch.note(test.cluster.Watch, now)
		n.mergeExtensions(test.cluster.Extensions)
		if got := n.heldFrom(test.cluster); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

func TestHoldsSurviveARestartAfterAFailedSave(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		hold func(*testNode)
		want int64
	}{
		"an export":     {func(n *testNode) { n.HoldForExport(t.Context()) }, ago(maxGrace)},
		"a watch":       {func(n *testNode) { n.HoldForWatch() }, ago(Defaults().Watch)},
		"a long export": {func(n *testNode) { n.ExtendForExport(t.Context(), ago(3*time.Hour)) }, ago(3*time.Hour + maxGrace/16)},
	} {
		n := newNode(t)
		test.hold(n)
		n.saveErr = kv.ErrFull
		if err := n.Save(t.Context()); !errors.Is(err, kv.ErrFull) {
			t.Errorf("%s: the first save: got %v, want %v", name, err, kv.ErrFull)
		}
		n.saveErr = nil
		must(t, n.Save(t.Context()))
		n.restart(t)
		if got := n.heldFrom(n.state()); got != test.want {
			t.Errorf("%s: tombstones are held from %d, want %d", name, got, test.want)
		}
	}
}
