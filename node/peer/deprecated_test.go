package peer

import "testing"

func TestDeprecatedSecretIsEnforced(t *testing.T) {
	t.Parallel()
	self := named("server")
	self.Secrets, self.Secret = nil, "s3cret"
	addr := serve(t, ServerConfig{Self: self}, &fakeNode{}, anything)
	for secret, accepted := range map[string]bool{"s3cret": true, "wrong": false, "": false} {
		c := NewClient(ClientConfig{Self: knowing("client", secret)}, "server", addr, 0)
		t.Cleanup(func() { c.Close() })
		if err := c.Ask(t.Context(), "question", nil, new(any)); (err == nil) != accepted {
			t.Errorf("Ask with the secret %q = %v; want success: %t", secret, err, accepted)
		}
	}
}
