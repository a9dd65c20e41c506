package membership

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestOnlyAMemberGoingDownLogsAWarning(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	p := &Pool{cfg: Config{Name: "n1"}, log: hclog.New(&hclog.LoggerOptions{Output: &log, DisableTime: true})}
	old := NewView(nil)
	for _, step := range []struct {
		status Status
		member bool
		want   string
	}{
		{Alive, true, "[INFO]  node up"},
		{Suspect, true, ""},
		{Down, true, "[WARN]  node down"},
		{Down, true, ""},
		{Alive, true, "[INFO]  node up"},
		{Joining, false, ""},
		{Down, false, "[INFO]  node down"},
	} {
		log.Reset()
		next := NewView([]Node{{Name: "n2", Status: step.status, NodeMeta: NodeMeta{Member: step.member}}})
		p.logChanges(old, next)
		if got := log.String(); !strings.HasPrefix(got, step.want) || step.want == "" && got != "" {
			t.Errorf("logChanges for status %s logged %q, want %q", step.status, got, step.want)
		}
		old = next
	}
	log.Reset()
	p.logChanges(NewView(nil), NewView([]Node{{Name: "n3", Status: Down, NodeMeta: NodeMeta{Member: true}}}))
	if !strings.HasPrefix(log.String(), "[WARN]  node down") {
		t.Errorf("logChanges for a member first seen as down logged %q, want a warning", &log)
	}
}
