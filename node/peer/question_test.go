package peer

import (
	"context"
	"encoding/json"
	"testing"
)

func TestEmptyRequestsKeepTheirEncoding(t *testing.T) {
	t.Parallel()
	echo := func(_ context.Context, request json.RawMessage) (any, error) { return string(request), nil }
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{}, &fakeNode{}, Answers{"echo": echo}))
	ctx := within(t, testPatience)
	if got, err := Question[Null, string]("echo").Ask(ctx, c, nil); err != nil || got != "null" {
		t.Errorf("Null is sent as %q, %v", got, err)
	}
	if got, err := Question[struct{}, string]("echo").Ask(ctx, c, struct{}{}); err != nil || got != "{}" {
		t.Errorf("struct{} is sent as %q, %v", got, err)
	}
}
