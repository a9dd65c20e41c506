package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/thunderdb/thunderdb/client"
)

// nginxConfig leaves proxying at nginx's defaults, except under /small/ and /unbuffered/.
const nginxConfig = `daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off; gzip on; gzip_types *;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server {
		listen %[1]s:8090;
		location / { proxy_pass %[2]s; }
		location /db/ { proxy_pass %[2]s/; }
		location /small/ { proxy_pass %[2]s/; client_max_body_size 100k; }
		location /unbuffered/ { proxy_pass %[2]s/; proxy_max_temp_file_size 0; gzip off; }
	}
}`

// startBehindNginx starts a node with nginx in front of it, and returns nginx's URL.
func startBehindNginx(t *testing.T, args ...string) (*node, string) {
	t.Helper()
	need(t, "nginx")
	n := startCluster(t, 1, args...)[0]
	proxy := startNginx(t, n, fmt.Sprintf(nginxConfig, n.ip, n.base))
	await(t, time.Minute, func() error { return proxyClient(t, proxy).Ready(t.Context()) })
	return n, proxy
}

// startNginx starts nginx on n's address, and returns its URL.
func startNginx(t *testing.T, n *node, config string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	nginx := exec.CommandContext(t.Context(), "nginx", "-p", dir, "-e", "stderr", "-c", "nginx.conf")
	nginx.Stderr = t.Output()
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nginx.Wait() })
	return "http://" + n.ip + ":8090"
}

// proxyClient returns a client that accepts gzip.
func proxyClient(t *testing.T, addr string) *client.Client {
	t.Helper()
	c, err := client.Options{HTTP: &http.Client{Transport: &http.Transport{}}}.New(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestNginxPreservesKeysAndETags(t *testing.T) {
	t.Parallel()
	n, proxy := startBehindNginx(t)
	var allBytes []byte
	for b := range 255 {
		allBytes = append(allBytes, byte(b+1))
	}
	for _, addr := range []string{proxy, proxy + "/db"} {
		c, value := proxyClient(t, addr), strings.Repeat(addr, 10)
		for _, key := range []string{"a/b", "a//b", "/a", "a/", ".", "..", "a/./b", "../../../x", "a\x00", "a%2Fb", "a b+?#", string(allBytes)} {
			if _, err := c.Put(t.Context(), key, []byte(value+key)); err != nil || send("GET", n.key(key), "").body != value+key {
				t.Fatalf("%s: %q was not stored: %v", addr, key, err)
			}
			item, err := c.Get(t.Context(), key)
			if err != nil || string(item.Value) != value+key || strings.HasPrefix(item.ETag, "W/") {
				t.Fatalf("%s: get %q: %+v, %v", addr, key, item, err)
			}
			if e, err := c.Explain(t.Context(), key); err != nil || e.RawKey() != key {
				t.Errorf("%s: explain %q: %+v, %v", addr, key, e, err)
			}
			for _, want := range []int{204, 412} { // with the tag as curl --compressed sees it
				if r := send("PUT", addr+"/v1/kv/?key="+escape(key), "new", "If-Match", "W/"+item.ETag); r.status != want {
					t.Errorf("%s: compare-and-swap of %q: %+v, want %d", addr, key, r, want)
				}
			}
		}
	}
}

func TestNginxImportBackupAndRestore(t *testing.T) {
	t.Parallel()
	source, from := startBehindNginx(t)
	target, to := startBehindNginx(t)
	file, backups := filepath.Join(t.TempDir(), "table.csv"), t.TempDir()
	table := []byte("value;key\n")
	for i := range 20_000 {
		table = fmt.Appendf(table, "\"%0100d\nline\";k%d\n", i, i)
	}
	if err := os.WriteFile(file, append(table, "one column\nno key;\nlast;k0\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"", "/small"} {
		out, errs, code := source.try("import", file, "--last-wins", "--addr", from+path)
		if code != 1 || !strings.HasPrefix(out, "20003 read, 20001 stored, 2 failed") || send("GET", source.key("k0"), "").body != "last" ||
			!strings.Contains(errs, "line 40002: ") || !strings.Contains(errs, "line 40003: ") {
			t.Fatalf("import at %q: exit code %d\n%s%s", path, code, out, errs)
		}
	}
	// In base64, the largest value exceeds nginx's limit.
	largest := bytes.Repeat([]byte{0xff}, 1<<20)
	if _, err := proxyClient(t, from).Put(t.Context(), "large", largest, client.ContentType("image/png")); err != nil {
		t.Fatal(err)
	}
	if _, err := proxyClient(t, from+"/small").Put(t.Context(), "large", largest); err == nil || !strings.Contains(err.Error(), "client_max_body_size") {
		t.Errorf("a value above the proxy's limit: %v", err)
	}
	for _, args := range [][]string{{"backup", backups, "--addr", from + "/db"}, {"restore", backups, "--yes", "--addr", to + "/db"}} {
		if out, errs, code := target.try(args...); code != 0 {
			t.Fatalf("%s: exit code %d\n%s%s", args[0], code, out, errs)
		}
	}
	var got strings.Builder
	err := proxyClient(t, to+"/db").ExportTo(t.Context(), "", &got)
	if want := send("GET", source.url("/v1/export"), "").body; err != nil || got.String() != want {
		t.Errorf("the restored cluster exports %d bytes, the source %d: %v", got.Len(), len(want), err)
	}
}

func TestNginxExportFailsWhenTheNodeDies(t *testing.T) {
	t.Parallel()
	n, proxy := startBehindNginx(t)
	proxy += "/unbuffered"
	for i := range 10 { // 60 MiB of JSON, more than the socket buffers hold
		if r := send("PUT", n.key(fmt.Sprint(i)), strings.Repeat("\x01", 1<<20)); r.status != 201 {
			t.Fatalf("put: %+v", r)
		}
	}
	plain, err := http.Get(proxy + "/v1/export")
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Body.Close()
	err = proxyClient(t, proxy).Changes(t.Context(), time.Time{}, func(_ time.Time, records io.Reader) error {
		n.kill()
		_, err := io.Copy(io.Discard, records)
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "truncated") {
		t.Errorf("the client's export: %v", err)
	}
	if size, err := io.Copy(io.Discard, plain.Body); err == nil {
		t.Errorf("a plain export ended cleanly after %d bytes", size)
	}
}

func TestNginxConsole(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	n, _ := startBehindNginx(t, "--allow-host", "db.test")
	const key = "a//../b"
	send("PUT", n.key(key), "long enough for nginx to compress", "Content-Type", "text/plain")
	s := &screen{t, newTab(t, chromedp.Flag("host-resolver-rules", "MAP db.test "+n.ip))}
	s.do(chromedp.EmulateViewport(1280, 900), chromedp.Navigate("http://db.test:8090/db/"))
	s.see("#word", "OK") // the page has its final layout
	for _, name := range []string{"a/", "/", "../", "b"} {
		s.wantRows(name)
		s.click("#list a")
	}
	s.see("#value textarea", "long enough")
	s.see("#where", "n1")
	s.fill("#value textarea", "edited")
	s.click("#save")
	s.see("#said", "Saved: ")
	if r := send("GET", n.key(key), ""); r.body != "edited" {
		t.Errorf("after saving: %+v", r)
	}
}
