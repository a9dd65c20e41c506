package httpapi

import (
	"net/http"
	"reflect"
	"testing"
	"testing/quick"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/node"
)

func TestDeprecatedBackendAndToken(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	b := Backend{Keys: f, Lister: f, Cluster: f, Members: f, Load: f.Load}
	s, err := New(Config{Token: "secret"}, b.Node(), hclog.NewNullLogger(), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		method, target, body, token string
		want                        int
	}{
		{"PUT", "/v1/kv/k", "v", "", http.StatusUnauthorized},
		{"PUT", "/v1/kv/k", "v", "wrong", http.StatusUnauthorized},
		{"PUT", "/v1/kv/k", "v", "secret", http.StatusCreated},
		{"GET", "/v1/kv/k", "", "secret", http.StatusOK},
		{"GET", "/readyz", "", "", http.StatusOK},
	} {
		if w := ask(s, step.method, step.target, step.body, "Authorization: Bearer "+step.token); w.Code != step.want {
			t.Errorf("%+v: %d %s", step, w.Code, w.Body)
		}
	}
}

func TestDeprecatedBodyBytes(t *testing.T) {
	t.Parallel()
	cfg, err := Config{Limits: Limits{BodyBytes: 8 << 20}}.withDefaults()
	if err != nil || cfg.Memory.Size() != 8<<20 {
		t.Errorf("memory budget of %d bytes, %v", cfg.Memory.Size(), err)
	}
	if _, err := (Config{Limits: Limits{BodyBytes: -1}}).withDefaults(); err == nil {
		t.Error("a negative limit is accepted")
	}
}

// MemberState.Software rules out a struct conversion, which the compiler would check.
func TestMemberDocumentCopiesEveryField(t *testing.T) {
	t.Parallel()
	err := quick.Check(func(m node.MemberState) bool {
		for field, value := range reflect.ValueOf(memberDocument(&m)).Fields() {
			if !value.Equal(reflect.ValueOf(m).FieldByName(field.Name)) {
				t.Logf("%s is not copied", field.Name)
				return false
			}
		}
		return true
	}, nil)
	if err != nil {
		t.Error(err)
	}
}
