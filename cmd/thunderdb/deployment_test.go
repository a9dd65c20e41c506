package main

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/server"
)

func TestDeploymentIsRecognized(t *testing.T) {
	t.Parallel()
	const unit = "0::/system.slice/thunderdb.service\n"
	for name, test := range map[string]struct {
		around surroundings
		node   string
		want   remedy.Deployment
	}{
		"a StatefulSet":        {around: surroundings{pid: 1, inPod: true, hostname: "db-12"}, want: remedy.Kubernetes},
		"another node name":    {around: surroundings{pid: 1, inPod: true, hostname: "db-12"}, node: "a"},
		"a shell in a pod":     {around: surroundings{pid: 40, inPod: true, hostname: "db-12"}},
		"another kind of pod":  {around: surroundings{pid: 1, inPod: true, hostname: "db-5c7f-24567"}},
		"a plain container":    {around: surroundings{pid: 1, hostname: "db-12"}},
		"the systemd unit":     {around: surroundings{pid: 40, parent: 1, cgroups: unit}, want: remedy.Systemd},
		"a script in the unit": {around: surroundings{pid: 41, parent: 40, cgroups: unit}},
		"another unit":         {around: surroundings{pid: 40, parent: 1, cgroups: "0::/system.slice/cache.service\n"}},
	} {
		got := test.around.deployment(test.node)
		cfg := server.Config{Deployment: string(got)}
		if err := cfg.Validate(); got != test.want || err != nil {
			t.Errorf("%s: got %q and the error %v, want %q", name, got, err, test.want)
		}
	}
}
