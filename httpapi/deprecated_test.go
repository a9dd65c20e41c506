package httpapi

import (
	"math/rand"
	"net/http"
	"reflect"
	"testing"
	"testing/quick"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/node"
)

func TestDeprecatedBackendAndTokenStillWork(t *testing.T) {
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
			t.Errorf("%s %s with token %q: got %d %s, want %d", step.method, step.target, step.token, w.Code, w.Body, step.want)
		}
	}
}

func TestDeprecatedBodyBytesSetsTheMemoryBudget(t *testing.T) {
	t.Parallel()
	cfg, err := Config{Limits: Limits{BodyBytes: 8 << 20}}.withDefaults()
	if err != nil || cfg.Memory.Size() != 8<<20 {
		t.Errorf("withDefaults: got a memory budget of %d bytes, %v; want 8 MiB", cfg.Memory.Size(), err)
	}
	if _, err := (Config{Limits: Limits{BodyBytes: -1}}).withDefaults(); err == nil {
		t.Error("a negative limit is accepted")
	}
}

// MemberState.Software rules out a struct conversion, which the compiler would check.
func TestMemberDocumentCopiesEveryField(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewSource(1))
	for range 100 {
		m := randomMemberState(random)
		for field, value := range reflect.ValueOf(memberDocument(&m)).Fields() {
			if !value.Equal(reflect.ValueOf(m).FieldByName(field.Name)) {
				t.Fatalf("%s is not copied", field.Name)
			}
		}
	}
}

// randomMemberState sets the fields one by one, because package quick cannot generate a time.
func randomMemberState(random *rand.Rand) (m node.MemberState) {
	for _, field := range reflect.VisibleFields(reflect.TypeOf(m)) {
		if field.Anonymous {
			continue
		}
		value := reflect.ValueOf(time.Unix(int64(random.Uint32()), 0).UTC())
		if field.Type != value.Type() {
			value, _ = quick.Value(field.Type, random)
		}
		reflect.ValueOf(&m).Elem().FieldByIndex(field.Index).Set(value)
	}
	return m
}
