package forwarded

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestHeaderIsLoggedAsShortQuotedText(t *testing.T) {
	t.Parallel()
	padding := strings.Repeat("x", 91)
	for want, lines := range map[string][]string{
		``:                                       nil,
		`: forwarded_for="192.0.2.7"`:            {"192.0.2.7"},
		`: forwarded_for="192.0.2.7, 10.0.0.1"`:  {"192.0.2.7", "10.0.0.1"},
		`: forwarded_for="\" a=\x1b[2J\n\x9b\t"`: {"\" a=\x1b[2J\n\x9b\t"},
		`: forwarded_for="192.0.2.7` + padding + "..." + padding[1:] + `, 10.0.0.1"`: {"192.0.2.7" + strings.Repeat("x", 50_000), "10.0.0.1"},
	} {
		var log strings.Builder
		hclog.New(&hclog.LoggerOptions{Output: &log, DisableTime: true}).Info("request", LogFields(http.Header{"X-Forwarded-For": lines})...)
		if got := log.String(); got != "[INFO]  request"+want+"\n" {
			t.Errorf("got %.400q, want it to end with %q", got, want)
		}
	}
}
