package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// privateNetworkVar is set for a test process in its own network namespace.
const privateNetworkVar = "E2E_PRIVATE_NETWORK"

// ranInPrivateNetwork runs a browser test again in a new network namespace, and reports whether it did. Chromium
// aborts its requests whenever an address of the machine changes, which the tests with namespaces and containers
// cause. Without the privilege to create a namespace, the caller runs the test itself.
func ranInPrivateNetwork(t *testing.T) bool {
	t.Helper()
	need(t, "chromium")
	if os.Getenv(privateNetworkVar) != "" || exec.Command("unshare", "--net", "ip", "link", "set", "lo", "up").Run() != nil {
		return false
	}
	test := exec.Command("unshare", "--net", "sh", "-ec", `ip link set lo up; exec "$@"`, "sh", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	test.Env = append(os.Environ(), privateNetworkVar+"=1", programVar+"="+binary)
	out, err := test.CombinedOutput()
	if err == nil && strings.Contains(string(out), "--- SKIP: "+t.Name()) {
		lack(t, "in a private network:\n%s", out)
	}
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("in a private network: %v\n%s", err, out)
	}
	return true
}

// newTab starts a browser that ends with the test.
func newTab(t *testing.T, flags ...chromedp.ExecAllocatorOption) context.Context {
	t.Helper()
	need(t, "chromium")
	tab, stop := chromedp.NewContext(t.Context(), chromedp.WithAllocatorOptions(
		append(flags, chromedp.ExecPath("chromium"), chromedp.StartTimeout(2*time.Minute),
			chromedp.NoSandbox)...)) // which root has to say
	t.Cleanup(stop)
	if err := chromedp.Do(tab); err != nil { // it lives as long as what it is started with
		t.Fatal(err)
	}
	return tab
}

// Whatever page somebody opens beside a node that asks for no token, it changes nothing
// there and reads nothing; nor does a value that is a page run.
func TestWebPages(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	nodes := startCluster(t, 2) // one of two can leave
	n := nodes[0]
	put := func(key, mediaType, value string) {
		t.Helper()
		if r := send(http.MethodPut, n.key(key), value, "Content-Type", mediaType); r.status != 201 {
			t.Fatalf("put: %+v", r)
		}
	}
	put("script", "text/javascript", `held = "what it holds"`)
	put("page", "text/html", `<p>shown</p><script>document.title = "run"</script>`)
	tab := newTab(t, chromedp.Flag("host-resolver-rules", "MAP evil.example "+n.ip))
	// run opens a page, and returns what a script of its own does there.
	run := func(page, script string) string {
		t.Helper()
		if err := chromedp.Do(tab, chromedp.Navigate(page)); err != nil {
			t.Fatalf("%s: %v", page, err)
		}
		result, err := chromedp.Run(tab, chromedp.Evaluate[string](script, chromedp.EvalAwaitPromise))
		if err != nil {
			t.Fatalf("%s: %v", page, err)
		}
		return result
	}

	evil := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = fmt.Fprint(w, `<iframe name=answer></iframe><form method=post enctype=text/plain target=answer><input></form>`)
	}))
	defer evil.Close()
	for path, body := range map[string]string{
		"/v1/batch":         `[{"op":"put","key":"stored","value":"="}]`, // a form sends name=value
		"/v1/cluster/leave": "=",
	} {
		name, value, _ := strings.Cut(body, "=")
		run(evil.URL, fmt.Sprintf(`new Promise(answered => {
			const form = document.forms[0]
			form.action = %q
			form[0].name = %q
			form[0].value = %q
			document.querySelector("iframe").onload = () => answered("")
			form.submit()
		})`, n.url(path), name, value))
		if want := "method=POST uri=" + path + " status=403"; !strings.Contains(n.logText(), want) {
			t.Errorf("the log does not say: %s", want)
		}
	}
	if r := send(http.MethodGet, n.key("stored"), ""); r.status != 404 {
		t.Errorf("what the page has sent is stored: %+v", r)
	}

	got := run(evil.URL, fmt.Sprintf(`new Promise(answered => {
		const script = document.createElement("script")
		script.src = %q
		script.onload = () => answered(held)
		script.onerror = () => answered("refused")
		document.body.append(script)
	})`, n.key("script")))
	if got != "refused" {
		t.Errorf("the page has a value as its script: %s", got)
	}

	// The page's own name leads to the node now, so both are of one origin.
	for port, path := range map[string]string{"8080": "/v1/export", "7947": "/v1/identify"} {
		got := run("http://evil.example:"+port+"/livez", fmt.Sprintf(`fetch(%q).then(async answer => answer.status + " " + await answer.text())`, path))
		if !strings.HasPrefix(got, "421 ") || !strings.Contains(got, "evil.example") {
			t.Errorf("%s answers the page: %s", path, got)
		}
	}

	if got := run(n.key("page"), `document.body.innerText + document.title`); got != "shown" {
		t.Errorf("the value shows %q", got)
	}
}
