package main

import (
	"crypto/tls"
	"net/http"
	"net/url"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestMembersAreExemptFromTheProxyIfTheChosenAddressIs(t *testing.T) {
	t.Parallel()
	rule := proxyRule(func(r *http.Request) (*url.URL, error) {
		if r.URL.Hostname() == "exempt" || r.URL.Scheme == "https" {
			return nil, nil
		}
		return &url.URL{Host: "proxy"}, nil
	})
	for _, test := range []struct {
		chosen, member string
		tls            *tls.Config
		wantOwnClient  bool
	}{
		{"exempt:8080", "member:8080", nil, true},
		{"http://exempt/db", "member:8080", nil, true},
		{"remote:8080", "member:8080", nil, false},
		{"exempt:8080", "exempt:8081", nil, false},
		{"exempt:8080", "member:8080", new(tls.Config), false},
	} {
		direct := rule.forMember(client.Options{TLS: test.tls}, test.chosen, test.member).HTTP
		if (direct != nil) != test.wantOwnClient {
			t.Errorf("%+v: got the client %v", test, direct)
		}
		if direct != nil && direct.Transport.(*http.Transport).Proxy != nil {
			t.Errorf("%+v: the client uses a proxy", test)
		}
	}
}
