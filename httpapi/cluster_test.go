package httpapi

import (
	"fmt"
	"math/rand"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/quick"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

func TestLeaveMapsNodeErrorsToStatusCodes(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	for _, test := range []struct {
		err    error
		status int
		code   string
	}{
		{nil, http.StatusAccepted, ""},
		{node.ErrLastMember, http.StatusConflict, "last_member"},
		{node.ErrTooFew, http.StatusConflict, "too_few"},
		{node.ErrBusy, http.StatusConflict, "busy"},
		{node.ErrBlocked, http.StatusConflict, "blocked"},
		{node.ErrNotReady, http.StatusServiceUnavailable, "unavailable"},
	} {
		f.leave = func() error { return test.err }
		w := ask(s, "POST", "/v1/cluster/leave", "")
		if w.Code != test.status || test.code == "" && w.Body.Len() > 0 ||
			!strings.Contains(w.Body.String(), test.code) || header(w, headerNode) != "n1" {
			t.Errorf("leave when the node returns %v: got %d %s, want %d with code %q from n1",
				test.err, w.Code, w.Body, test.status, test.code)
		}
		if strings.Contains(w.Body.String(), "force") {
			t.Errorf("leave: got %s, want no mention of force, which it does not support", w.Body)
		}
	}
}

func TestForgetValidatesItsArgumentsAndReportsNodeErrors(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	for _, test := range []struct {
		target string
		err    error
		status int
		asked  string // the arguments of Forget, or "" if it must not be called
		want   string // in the body
	}{
		{"n2", nil, 204, "n2 false", ""},
		{"a%2Fb?force=true", nil, 204, "a/b true", ""},
		{"n2?force=false", nil, 204, "n2 false", ""},
		{"n2?force=", nil, 400, "", `force=\"\": want true or false`},
		{"n2?force=yes", nil, 400, "", `force=\"yes\": want true or false`},
		{"", nil, 400, "", "the member name is missing"},
		{"n2", fmt.Errorf("%w: n2", node.ErrMemberUp), 409, "n2 false", `"title":"the member is up","status":409,"detail":"n2"`},
		{"n2", fmt.Errorf("ask n1: %w", node.ErrMemberUp), 409, "n2 false", `"title":"the member is up","status":409,"detail":"ask n1",`},
		{"n9", node.ErrNoMember, 404, "n9 false", `"code":"no_member"`},
		{"n2", node.ErrTooFew, 409, "n2 false", "force=true (thunderdb forget --force)"},
		{"n2?force=true", node.ErrTooFew, 409, "n2 true", `"code":"too_few"`},
		{"n1", node.ErrLastMember, 409, "n1 false", `"code":"last_member"`},
	} {
		asked := ""
		f.forget = func(name string, force bool) error {
			asked = fmt.Sprint(name, " ", force)
			return test.err
		}
		w := ask(s, "POST", "/v1/cluster/forget/"+test.target, "")
		if w.Code != test.status || asked != test.asked || !strings.Contains(w.Body.String(), test.want) {
			t.Errorf("forget %s when the node returns %v: got %d, call %q, body %s; want %d, call %q, body with %q",
				test.target, test.err, w.Code, asked, w.Body, test.status, test.asked, test.want)
		}
	}
}

func TestReplicasRoutePlansOrSetsAValidReplicationFactor(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	for _, test := range []struct {
		request string
		err     error
		status  int
		want    string // in the body
	}{
		{"GET 5", nil, 200, `{"members":5,"from":3,"to":5,"copies":5,"made":16,"dropped":0,"bytes_to_copy":1600,"bytes_to_free":0,"spare":2,"absent":2}`},
		{"GET 5", node.ErrBlocked, 409, `"code":"blocked"`},
		{"POST 5", nil, 204, ""},
		{"POST 1", node.ErrBusy, 409, `"code":"busy"`},
		{"POST 8", nil, 400, "want 1 to 7"},
		{"POST 0", nil, 400, "want 1 to 7"},
		{"GET all", nil, 400, "want 1 to 7"},
		{"GET ", nil, 400, "want 1 to 7"},
	} {
		method, n, _ := strings.Cut(test.request, " ")
		f.copies = func(asked int) error {
			if fmt.Sprint(asked) != n {
				t.Errorf("%s asked the node for %d replicas, want %s", test.request, asked, n)
			}
			return test.err
		}
		w := ask(s, method, "/v1/cluster/replicas/"+n, "")
		if w.Code != test.status || !strings.Contains(w.Body.String(), test.want) {
			t.Errorf("%s when the node returns %v: got %d %s, want %d with %q",
				test.request, test.err, w.Code, w.Body, test.status, test.want)
		}
	}
}

func TestClusterReportsDamageOnlyForStoresThatScrub(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.status.Members = []node.MemberState{
		{Name: "n1", Status: "alive", StoreDamage: node.StoreDamage{
			DamagedFile: "d1/000004.sst", DamagedPartitions: 12, DamageFound: 2,
			Scrubs: true, LastScrub: time.Date(2033, 5, 18, 5, 33, 20, 7, time.FixedZone("", 7200)),
		}},
		{Name: "n2", Status: "alive", StoreDamage: node.StoreDamage{Scrubs: true}},
		{Name: "n3", Status: "alive"},
	}
	body := ask(f.serve(t, Config{}), "GET", "/v1/cluster", "").Body.String()
	for _, want := range []string{
		`"damaged_file":"d1/000004.sst","damaged_partitions":12,"damage_found":2,"scrubs":true,"last_scrub":"2033-05-18T03:33:20Z"}`,
		`"store_bytes":0,"scrubs":true}`,
		`"store_bytes":0}]`,
	} {
		if !strings.Contains(body, want) {
			t.Errorf("%s\nlacks %s", body, want)
		}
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
