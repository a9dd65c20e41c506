package httpapi

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/kv"
)

func TestEachLogLineWithAClientHasItsForwardedAddress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		f := newFake(t)
		f.leave = func() error { return nil }
		f.do = func(context.Context, *kv.Op) error { time.Sleep(2 * time.Second); return nil }
		s, err := New(Config{}, f, hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Debug}), prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		requests := func(headers ...string) string {
			log.Reset()
			ask(s, "GET", "/v1/kv/k", "", headers...)
			ask(s, "DELETE", "/v1/keys?prefix=a", "", headers...)
			ask(s, "POST", "/v1/cluster/leave", "", headers...)
			return log.String()
		}
		logged := requests("X-Forwarded-For: 192.0.2.7")
		for _, message := range []string{"] request:", "slow request:", "range deletion started:", "range deletion finished:", "changed the cluster:"} {
			_, line, _ := strings.Cut(logged, message)
			line, _, _ = strings.Cut(line, "\n")
			if !strings.Contains(line, ` forwarded_for="192.0.2.7"`) {
				t.Errorf("%q lacks the forwarded address in:\n%s", message, logged)
			}
		}
		if logged := requests(); strings.Contains(logged, "forwarded_for") {
			t.Errorf("direct requests have a forwarded address:\n%s", logged)
		}
	})
}
